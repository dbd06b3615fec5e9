//! `docs/compatibility.md`: the words of `page.md` beside this file, and lists of the results.

use super::{
    Cell, Matrix, Outcome, Phase,
    axes::{self, CLIENTS, FRAMEWORKS, PEERS, Route, ZOOKEEPERS},
};
use crate::apache_tests::Suite;

/// Reasons, each once; a result has their numbers.
#[derive(Default)]
struct Notes(Vec<String>);

impl Notes {
    fn word(&mut self, outcome: &Outcome) -> String {
        let (word, reason) = match outcome {
            Outcome::Pass => return "pass".to_owned(),
            Outcome::Fails(reason) => ("**fails**", reason),
            Outcome::NotApplicable(reason) => ("does not apply", reason),
        };
        if !self.0.contains(reason) {
            self.0.push(reason.clone());
        }
        format!("{word} ({})", self.0.iter().take_while(|known| *known != reason).count() + 1)
    }

    /// The results of one client in one tour, in words.
    fn result(&mut self, row: &[Cell]) -> String {
        let exceptions = row.iter().filter(|cell| cell.outcome != Outcome::Pass);
        let exceptions: Vec<String> = exceptions
            .filter_map(|cell| Some(format!("{} {}", title(cell.phase?), self.word(&cell.outcome))))
            .collect();
        match exceptions.len() {
            0 => "every phase passes".to_owned(),
            count if count == row.len() => exceptions.join(", "),
            _ => format!("{}; the rest pass", exceptions.join(", ")),
        }
    }

    /// Lists the tours whose names begin so. Those with the same `subject` and the same results share a line.
    fn list(
        &mut self,
        matrix: &Matrix,
        tours: &str,
        subject: fn(&Cell) -> String,
        name: fn(&Cell) -> String,
    ) -> String {
        let entries = rows(matrix, tours).map(|row| ((subject(&row[0]), self.result(row)), name(&row[0])));
        let lines = grouped(entries).map(|((subject, result), names)| format!("- {subject} {names}: {result}."));
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// Joins the names that have the same key, and keeps their order.
fn grouped<K: PartialEq>(entries: impl Iterator<Item = (K, String)>) -> impl Iterator<Item = (K, String)> {
    let mut groups: Vec<(K, Vec<String>)> = Vec::new();
    for (key, name) in entries {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, names)) => names.push(name),
            None => groups.push((key, vec![name])),
        }
    }
    groups.into_iter().map(|(key, names)| (key, names.join(", ")))
}

fn title(phase: Phase) -> &'static str {
    match phase {
        Phase::Zookeeper => "*ZooKeeper*",
        Phase::Joining => "`joining`",
        Phase::Dual => "`dual`",
        Phase::Back => "*Rollback*",
        Phase::Final => "`final`",
        Phase::BornKraft => "*New KRaft*",
        Phase::ApacheBroker => "*Broker*",
        Phase::ApacheController => "*Broker and controller*",
        Phase::TakenBack => "*Taken back*",
    }
}

fn rows<'a>(matrix: &'a Matrix, tours: &'a str) -> impl Iterator<Item = &'a [Cell]> {
    let rows = matrix.cells.chunk_by(|left, right| (&left.tour, &left.client) == (&right.tour, &right.client));
    rows.filter(move |row| row[0].tour.rsplit_once('-').map_or(&*row[0].tour, |(kind, _)| kind) == tours)
}

fn spaced(client: &str) -> String {
    client.rsplit_once('-').map_or(client.to_owned(), |(library, version)| format!("{library} {version}"))
}

fn client(cell: &Cell) -> String {
    spaced(&cell.client)
}

fn library(cell: &Cell) -> String {
    cell.client.rsplit_once('-').unwrap_or_default().0.to_owned()
}

fn client_version(cell: &Cell) -> String {
    cell.client.rsplit_once('-').unwrap_or_default().1.to_owned()
}

fn peer(cell: &Cell) -> String {
    cell.peer.clone().unwrap_or_default()
}

fn server(cell: &Cell) -> String {
    cell.zookeeper.clone().unwrap_or_default()
}

/// Says which commits of Kedge the results are from.
fn commits(matrix: &Matrix) -> String {
    let tours = axes::tours(matrix.seed).into_iter();
    let groups: Vec<(Option<&String>, String)> =
        grouped(tours.map(|tour| (matrix.commits.get(&tour.name), format!("`{}`", tour.name)))).collect();
    if let [(Some(commit), _)] = groups[..] {
        return format!("All results are from Kedge's commit `{commit}`.");
    }
    let line = |(commit, tours): &(Option<&String>, String)| match commit {
        Some(commit) => format!("\n- Commit `{commit}`: {tours}"),
        None => format!("\n- Unknown commit: {tours}"),
    };
    format!("The tours ran on different commits of Kedge:\n{}", groups.iter().map(line).collect::<String>())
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
    let with_peer = |it: &Cell| format!("Apache Kafka {} with", peer(it));
    let with_both = |it: &Cell| format!("Apache Kafka {} and ZooKeeper {} with", peer(it), server(it));
    let client_and_peer = |it: &Cell| format!("{} with Kafka {}", client(it), peer(it));
    let skipped = CLIENTS.iter().map(|it| (left_out(matrix, it.name), spaced(it.name)));
    let skipped = grouped(skipped.filter(|(steps, _)| !steps.is_empty()));
    let mut parts = vec![
        ("peers-run", format!("{} to {}", PEERS[0], PEERS[PEERS.len() - 1])),
        ("servers-run", format!("{} to {}", ZOOKEEPERS[0], ZOOKEEPERS[ZOOKEEPERS.len() - 1])),
        ("peers-work", answer(matrix, "kafka", peer)),
        ("combined-works", answer(matrix, Route::Combined.name(), client_and_peer)),
        ("apache-brokers-works", answer(matrix, Route::ApacheBrokers.name(), client_and_peer)),
        ("apache-works", answer(matrix, Route::Apache.name(), client_and_peer)),
        ("offline-works", answer(matrix, Route::Offline.name(), client_and_peer)),
        ("servers-work", answer(matrix, "zookeeper", server)),
        ("clients-work", answer(matrix, "clients", client)),
        ("samples-work", answer(matrix, "sample", client_and_peer)),
        ("successors-work", answer(matrix, "handover", client_and_peer)),
        ("frameworks-work", answer(matrix, "frameworks", |it| it.client.clone())),
        ("seed", matrix.seed.to_string()),
        ("commits", commits(matrix)),
        ("skipped", skipped.map(|(steps, clients)| format!("| {clients} | {steps} |")).collect::<Vec<_>>().join("\n")),
        ("peers", notes.list(matrix, "kafka", |_| "Apache Kafka".to_owned(), peer)),
    ];
    let routes = [Route::Combined, Route::ApacheBrokers, Route::Apache, Route::Offline].map(Route::name);
    parts.extend(routes.map(|route| (route, notes.list(matrix, route, with_peer, client))));
    parts.extend([
        ("successors", notes.list(matrix, "handover", with_peer, client)),
        ("taken", notes.list(matrix, "take", with_peer, client)),
        ("servers", notes.list(matrix, "zookeeper", |_| "ZooKeeper".to_owned(), server)),
        ("clients", notes.list(matrix, "clients", library, client_version)),
        ("samples", notes.list(matrix, "sample", with_both, client)),
    ]);
    let frameworks = rows(matrix, "frameworks").zip(&FRAMEWORKS).map(|(row, framework)| {
        format!("| {} | {} | {} |", framework.name, framework.what, notes.word(&row[0].outcome))
    });
    parts.push(("frameworks", frameworks.collect::<Vec<_>>().join("\n")));
    parts.push(("apache-tests-3", Suite::KAFKA_3.recorded_counts.trim_end().to_owned()));
    parts.push(("apache-tests-4", Suite::KAFKA_4.recorded_counts.trim_end().to_owned()));
    let numbered = notes.0.iter().zip(1..).map(|(reason, number)| format!("{number}. {}", reason.replace('<', "&lt;")));
    parts.push(("reasons", numbered.collect::<Vec<_>>().join("\n")));
    parts
        .iter()
        .fold(include_str!("page.md").to_owned(), |page, (name, text)| page.replace(&format!("{{{name}}}"), text))
}
