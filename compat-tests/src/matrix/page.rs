//! `docs/compatibility.md`: the words of `page.md` beside this file, and tables of the cells.

use std::fmt::Write;

use super::{
    Cell, Matrix, Outcome,
    axes::{CLIENTS, FRAMEWORKS, PEERS, ZOOKEEPERS},
};

const PHASES: &str = "ZooKeeper | `joining` | `dual` | Rollback | `final` | New KRaft |";
const HANDOVER_PHASES: &str = "Broker | Broker and controller | After `take` |";

/// Reasons, each once; a table has their numbers.
#[derive(Default)]
struct Notes(Vec<String>);

impl Notes {
    fn word(&mut self, outcome: &Outcome) -> String {
        let (word, reason) = match outcome {
            Outcome::Pass => return "pass".to_owned(),
            Outcome::Fails(reason) => ("**fails**", reason),
            Outcome::NotApplicable(reason) => ("n/a", reason),
        };
        if !self.0.contains(reason) {
            self.0.push(reason.clone());
        }
        format!("{word} ({})", self.0.iter().take_while(|known| *known != reason).count() + 1)
    }

    /// A row for each client of each tour whose name begins so.
    fn table(&mut self, matrix: &Matrix, tours: &str, head: &str, name: impl Fn(&Cell) -> String) -> String {
        let head = format!("| {head} | {}", if tours == "handover" { HANDOVER_PHASES } else { PHASES });
        let mut table = format!("{head}\n|{}", "---|".repeat(head.matches('|').count() - 1));
        for row in rows(matrix, tours) {
            let words: Vec<String> = row.iter().map(|cell| self.word(&cell.outcome)).collect();
            let _ = write!(table, "\n| {} | {} |", name(&row[0]), words.join(" | "));
        }
        table
    }
}

fn rows<'a>(matrix: &'a Matrix, tours: &'a str) -> impl Iterator<Item = &'a [Cell]> {
    let rows = matrix.cells.chunk_by(|left, right| (&left.tour, &left.client) == (&right.tour, &right.client));
    rows.filter(move |row| row[0].tour.starts_with(tours))
}

fn spaced(client: &str) -> String {
    client.rsplit_once('-').map_or(client.to_owned(), |(library, version)| format!("{library} {version}"))
}

fn version(of: Option<&String>) -> String {
    of.cloned().unwrap_or_default()
}

/// `works`, and the rows that fail somewhere or were run nowhere.
fn answer(matrix: &Matrix, tours: &str, name: impl Fn(&Cell) -> String) -> String {
    let has = |row: &[Cell], is: fn(&Outcome) -> bool| row.iter().any(|cell| is(&cell.outcome));
    let doubtful = rows(matrix, tours)
        .filter(|row| has(row, |it| matches!(it, Outcome::Fails(_))) || !has(row, |it| *it == Outcome::Pass));
    let doubtful: Vec<String> = doubtful.map(|row| name(&row[0])).collect();
    if doubtful.is_empty() { "works".to_owned() } else { format!("works, but see {}", doubtful.join(", ")) }
}

/// What the library has not.
fn left_out(matrix: &Matrix, client: &str) -> String {
    let by_table =
        CLIENTS.iter().filter(|it| it.name == client).flat_map(|it| it.lacks.iter().map(|it| it.to_string()));
    let steps = matrix.apache.get(client).into_iter().flatten();
    let (calls, lacking): (Vec<_>, Vec<_>) =
        steps.filter_map(|(step, seen)| Some((step.strip_prefix("admin ")?, seen))).partition(|it| it.1 != "lacks");
    let by_driver = match calls.len() {
        0 if !lacking.is_empty() => vec!["admin calls".to_owned()],
        _ => lacking.iter().map(|(call, _)| format!("`{call}`")).collect(),
    };
    by_table.chain(by_driver).collect::<Vec<_>>().join(", ")
}

/// The whole page.
pub fn to_markdown(matrix: &Matrix) -> String {
    let mut notes = Notes::default();
    let (peer, server) = (|it: &Cell| version(it.peer.as_ref()), |it: &Cell| version(it.zookeeper.as_ref()));
    let with_lacks = |it: &Cell| format!("{} | {}", spaced(&it.client), left_out(matrix, &it.client));
    let combination = |it: &Cell| format!("{} | {} | {}", server(it), peer(it), spaced(&it.client));
    let successor = |it: &Cell| format!("{} | {}", peer(it), spaced(&it.client));
    let mut parts = vec![
        ("peers-run", format!("{} to {}", PEERS[0], PEERS[PEERS.len() - 1])),
        ("servers-run", format!("{} to {}", ZOOKEEPERS[0], ZOOKEEPERS[ZOOKEEPERS.len() - 1])),
        ("peers-work", answer(matrix, "kafka", peer)),
        ("servers-work", answer(matrix, "zookeeper", server)),
        ("clients-work", answer(matrix, "clients", |it| spaced(&it.client))),
        ("samples-work", answer(matrix, "sample", |it| format!("{} with Kafka {}", spaced(&it.client), peer(it)))),
        ("successors-work", answer(matrix, "handover", |it| format!("{} with Kafka {}", spaced(&it.client), peer(it)))),
        ("frameworks-work", answer(matrix, "frameworks", |it| it.client.clone())),
        ("seed", matrix.seed.to_string()),
        ("peers", notes.table(matrix, "kafka", "Apache Kafka", peer)),
        ("successors", notes.table(matrix, "handover", "Apache Kafka | Client", successor)),
        ("servers", notes.table(matrix, "zookeeper", "ZooKeeper version", server)),
        ("clients", notes.table(matrix, "clients", "Client | Not supported by the client", with_lacks)),
        ("samples", notes.table(matrix, "sample", "ZooKeeper version | Apache Kafka | Client", combination)),
    ];
    let frameworks = rows(matrix, "frameworks").zip(&FRAMEWORKS).map(|(row, framework)| {
        format!("| {} | {} | {} |", framework.name, framework.what, notes.word(&row[0].outcome))
    });
    parts.push(("frameworks", frameworks.collect::<Vec<_>>().join("\n")));
    parts.push(("apache-tests", crate::apache_tests::RECORDED_COUNTS.trim_end().to_owned()));
    let numbered = notes.0.iter().zip(1..).map(|(reason, number)| format!("{number}. {}", reason.replace('<', "&lt;")));
    parts.push(("reasons", numbered.collect::<Vec<_>>().join("\n")));
    parts
        .iter()
        .fold(include_str!("page.md").to_owned(), |page, (name, text)| page.replace(&format!("{{{name}}}"), text))
}
