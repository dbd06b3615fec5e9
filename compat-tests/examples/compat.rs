//! The compatibility matrix, or its body against a cluster that is there. `cargo xtask compat` runs it.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    time::Instant,
};

use clap::Parser;
use kedge_harness::{
    cluster::with_all,
    matrix::{
        Cell, Matrix, Outcome,
        axes::{CLIENTS, FRAMEWORKS, Tour, tours},
        differences, page,
        probe::Probe,
        reference_of,
        tour::{NEWEST, build, once, properties, side_by_side, walk},
    },
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, TEST_CLUSTER_ID, TestSite};
use parking_lot::Mutex;

/// Tours mostly wait; each has up to two Apache brokers.
const TOURS_AT_ONCE: usize = 2;

/// Runs the compatibility matrix, and writes docs/compatibility.md and docs/compatibility.json. Exit code 1 if a cell fails for no known fault of its client, or if a step differs
#[derive(Parser)]
#[command(name = "cargo xtask compat")]
struct Arguments {
    /// Instead, tries this cluster and says what differs from Apache Kafka 3.9. It makes and deletes topics named kedge-compat-…
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap: Option<String>,
    /// Only this client; may be given more than once
    #[arg(long = "client", value_name = "NAME", requires = "bootstrap", value_parser = CLIENTS.map(|it| it.name))]
    clients: Vec<String>,
    /// The oldest Kafka of that cluster: steps that it has not are left out, and sarama speaks as to it
    #[arg(long, value_name = "VERSION", requires = "bootstrap", default_value = NEWEST)]
    release: String,
    /// Runs this tour, even if it is done, and keeps the results of the others; may be given more than once. `apache` records Apache Kafka anew
    #[arg(long = "tour", value_name = "NAME", conflicts_with = "bootstrap", value_parser = tour_names())]
    tours: Vec<String>,
    /// Draws the combinations
    #[arg(long, default_value_t = Matrix::recorded().seed, conflicts_with = "bootstrap")]
    seed: u64,
}

fn tour_names() -> Vec<&'static str> {
    tours(0).into_iter().map(|tour| &*tour.name.leak()).chain(["apache"]).collect()
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let is_good = match &arguments.bootstrap {
        Some(bootstrap) => try_cluster(bootstrap, &arguments.clients, &arguments.release),
        None => run_matrix(&arguments),
    };
    if is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn try_cluster(bootstrap: &str, wanted: &[String], release: &str) -> bool {
    let Ok(probe) = Probe::of(bootstrap).inspect_err(|error| eprintln!("{error}")) else { return false };
    let (built, lacking) =
        build(&Tour::of_clients(|name| wanted.is_empty() || wanted.iter().any(|it| it == name)).clients);
    lacking.iter().for_each(|(client, what)| println!("{client}: not applicable: {what}"));
    let (recorded, mut is_same) = (Matrix::recorded(), !built.is_empty());
    for (client, seen) in once(&probe, &built, release) {
        let differences = differences(&seen, recorded.apache.get(client));
        println!("{client}: {} of {} steps differ from Apache Kafka 3.9.2", differences.len(), seen.len());
        differences.iter().for_each(|line| println!("  {line}"));
        is_same &= differences.is_empty();
    }
    is_same
}

/// What is done is kept beside the binary, and counts for that binary and seed alone.
fn progress_file(seed: u64) -> PathBuf {
    let kedge = KedgeProcess::binary().unwrap();
    kedge.with_file_name(format!("compat-{:08x}-{seed}.json", crc32c::crc32c(&std::fs::read(&kedge).unwrap())))
}

fn run_matrix(arguments: &Arguments) -> bool {
    let file = progress_file(arguments.seed);
    let kept = std::fs::read(&file).ok().and_then(|text| serde_json::from_slice(&text).ok());
    let mut matrix: Matrix = kept.unwrap_or_else(|| Matrix::new(arguments.seed));
    let keep = |matrix: &Matrix| {
        std::fs::write(file.with_extension("new"), matrix.to_json()).unwrap();
        std::fs::rename(file.with_extension("new"), &file).unwrap();
    };
    let is_named = |name: &str| arguments.tours.iter().any(|it| it == name);
    if is_named("apache") || arguments.tours.is_empty() && matrix.apache.is_empty() {
        record_apache(&mut matrix);
        keep(&matrix);
    }
    let all = tours(arguments.seed);
    let apache = if matrix.apache.is_empty() { Matrix::recorded().apache } else { matrix.apache.clone() };
    let commit = commit_of_binary();
    let is_due = |tour: &&Tour| is_named(&tour.name) || arguments.tours.is_empty() && !matrix.has(tour);
    let due: Vec<&Tour> = all.iter().filter(is_due).collect();
    let matrix = Mutex::new(matrix);
    side_by_side(TOURS_AT_ONCE, due.into_iter(), |tour| {
        let began = Instant::now();
        let cells = if tour.phases().is_empty() { frameworks(tour) } else { walk(tour, &apache) };
        println!(
            "{}: {} of {} cells fail unexplained, {} s",
            tour.name,
            failures(&cells),
            cells.len(),
            began.elapsed().as_secs()
        );
        let mut matrix = matrix.lock();
        matrix.record(tour, &commit, cells);
        keep(&matrix);
    });
    let matrix = matrix.into_inner();
    write_page(&Matrix::recorded().updated_with(&matrix));
    let has_passed = failures(&matrix.cells) == 0;
    if has_passed && all.iter().all(|tour| matrix.has(tour)) {
        // The next run begins anew.
        std::fs::remove_file(&file).unwrap();
    }
    has_passed
}

fn commit_of_binary() -> String {
    let version = kedge_harness::version_line(&TestSite::new("matrix_version").unwrap());
    let (_, commit) = version.split_once("(commit ").expect("the version names a commit");
    commit.trim_end().trim_end_matches(')').to_owned()
}

fn write_page(matrix: &Matrix) {
    let left = tours(matrix.seed).iter().filter(|tour| !matrix.has(tour)).count();
    if left > 0 {
        println!("{left} tours are left: the page is not written");
        return;
    }
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    std::fs::write(docs.join("compatibility.json"), matrix.to_json()).unwrap();
    std::fs::write(docs.join("compatibility.md"), page::to_markdown(matrix)).unwrap();
    println!("{} of {} cells fail unexplained: docs/compatibility.md", failures(&matrix.cells), matrix.cells.len());
}

fn failures(cells: &[Cell]) -> usize {
    cells.iter().filter(|cell| cell.fails_unexplained()).count()
}

fn record_apache(matrix: &mut Matrix) {
    let (built, _) = build(&Tour::of_clients(|_| true).clients);
    let site = TestSite::new("matrix_apache").unwrap();
    let config = with_all(KafkaConfig::kraft_combined(&site, 1).unwrap(), &properties());
    let node = config.format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    for (client, seen) in once(&Probe::of(&node.bootstrap()).unwrap(), &built, NEWEST) {
        differences(&seen, None).iter().for_each(|line| println!("apache, {client}: {line}"));
        matrix.apache.insert(client.to_owned(), reference_of(&seen));
    }
}

/// Each test once.
fn frameworks(tour: &Tour) -> Vec<Cell> {
    let mut outcomes = BTreeMap::new();
    let run = |(file, test): (&str, &str)| {
        // The script reuses the build of a test run, and fails if no test has this name.
        let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/test.sh"));
        script.args(["--real", &format!("::{file}::{test}"), "--test-threads=1"]);
        let output = script.env("KEDGE_BIN", KedgeProcess::binary().unwrap()).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        if output.status.success() {
            return Outcome::Pass;
        }
        println!("{said}{}", String::from_utf8_lossy(&output.stderr));
        Outcome::Fails(format!("the test `{test}…` of `compat-tests/tests/real/clients/{file}.rs` fails"))
    };
    let cells = FRAMEWORKS.iter().map(|it| (it.name, outcomes.entry(it.test).or_insert_with(|| run(it.test)).clone()));
    cells.map(|(name, outcome)| tour.cell(name, None, outcome)).collect()
}
