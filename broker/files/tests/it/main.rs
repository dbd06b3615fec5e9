//! `docs/files.md` lists the names of `names.rs`.

const BEGIN: &str = "<!-- The tables are generated from broker/files/src/names.rs. Do not edit them. -->\n";
const END: &str = "\n<!-- End of the generated tables. -->\n";

#[test]
fn the_page_of_files_is_current() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/files.md");
    let found = std::fs::read_to_string(page).unwrap();
    let (before, after) = (found.split_once(BEGIN).unwrap().0, found.split_once(END).unwrap().1);
    let wanted = [before, BEGIN, &kedge_files::names::markdown(), END, after].concat();
    if std::env::var_os("KEDGE_WRITE_DOCS").is_some() {
        std::fs::write(page, &wanted).unwrap();
    }
    let found = std::fs::read_to_string(page).unwrap();
    assert!(found == wanted, "docs/files.md is stale: KEDGE_WRITE_DOCS=1 cargo test -p kedge-files page");
}
