//! Pages of documentation that the tests run: their marked blocks, and what a command is expected to print.
//!
//! Fenced blocks are marked in their info string: `properties … file=PATH`, `sh shell` (goes before every command),
//! `sh run=PHASE [exit=CODE,…] [again] [silent]` (`again`: it only reads, and may be repeated until it is as expected; `silent`: it
//! prints nothing), `sh start=…` and `sh stop=…` for what the test itself starts and stops; `each=…` stands for 1, 2, 3 in the
//! place of `<N>`. An `expected` block belongs to the command above it.

use std::path::PathBuf;

/// What `<N>` stands for.
pub const NODES: [&str; 3] = ["1", "2", "3"];
const WILDCARD: char = '…';

/// A fenced block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Block {
    /// The page that has it.
    pub(super) file: PathBuf,
    /// Where it begins in the page, from 1.
    pub line: usize,
    language: String,
    attributes: Vec<(String, String)>,
    /// What stands in it.
    pub text: String,
    /// What stands in the `expected` block below it.
    pub expected: Option<String>,
}

impl Block {
    /// The value of a word behind the language: empty for one without `=`.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    /// Itself, or with `each=…` one for each of [`NODES`], which stand for `<N>`.
    pub fn copies(&self) -> Vec<Block> {
        let Some(_) = self.attribute("each") else { return vec![self.clone()] };
        let copy = |node: &&str| {
            let filled = |text: &String| text.replace("<N>", node);
            let mut copy =
                Block { text: filled(&self.text), expected: self.expected.as_ref().map(filled), ..self.clone() };
            copy.attributes.iter_mut().for_each(|(_, value)| *value = filled(value));
            copy
        };
        NODES.iter().map(copy).collect()
    }
}

/// The marked blocks of a page, in order.
///
/// # Panics
/// On a command that is not marked, and on an expectation without a command.
pub(super) fn blocks(page: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut open: Option<Block> = None;
    for (index, line) in page.lines().enumerate() {
        match (line.strip_prefix("```"), &mut open) {
            (Some(_), Some(_)) => {
                let mut block = open.take().expect("it is open");
                if block.attribute("silent").is_some() {
                    block.expected = Some(String::new());
                }
                match block.language.as_str() {
                    "expected" => blocks.last_mut().expect("a command stands above it").expected = Some(block.text),
                    _ if !block.attributes.is_empty() => blocks.push(block),
                    "sh" => panic!("line {}: nobody runs a command without a mark", block.line),
                    _ => {}
                }
            }
            (Some(info), None) => {
                let mut words = info.split_whitespace();
                let language = words.next().unwrap_or_default().to_owned();
                let attribute = |word: &str| {
                    let (name, value) = word.split_once('=').unwrap_or((word, ""));
                    (name.to_owned(), value.to_owned())
                };
                let attributes = words.map(attribute).collect();
                open = Some(Block { line: index + 1, language, attributes, ..Block::default() });
            }
            (None, Some(block)) => block.text.push_str(&format!("{line}\n")),
            (None, None) => {}
        }
    }
    blocks
}

/// Whether a text is the expected one: blanks and line ends count as one blank, `…` as anything.
pub(super) fn is_expected(expected: &str, actual: &str) -> bool {
    let normal = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (expected, actual) = (normal(expected), normal(actual));
    let pieces: Vec<&str> = expected.split(WILDCARD).map(str::trim).collect();
    let [first, middle @ ..] = pieces.as_slice() else { return actual.is_empty() };
    let Some(mut rest) = actual.strip_prefix(first) else { return false };
    let Some((last, middle)) = middle.split_last() else { return rest.is_empty() };
    for piece in middle {
        let Some(at) = rest.find(piece) else { return false };
        rest = &rest[at + piece.len()..];
    }
    rest.ends_with(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_found_with_their_attributes_and_expectations() {
        let page = "text\n```\nnot marked\n```\n```sh run=a each=broker exit=3\nkedge <N>\n```\n\n```expected\nsaid <N>\n```\n```sh shell\nx\n```\n```sh run=b silent\n:\n```\n";
        let found = blocks(page);
        assert_eq!((found.len(), found[2].expected.as_deref()), (3, Some("")));
        assert_eq!((found[0].line, found[0].attribute("exit"), found[1].attribute("shell")), (5, Some("3"), Some("")));
        let copies = found[0].copies();
        assert_eq!((copies.len(), copies[1].text.as_str()), (3, "kedge 2\n"));
        assert_eq!(copies[2].expected.as_deref(), Some("said 3\n"));
    }

    #[test]
    fn expectations_are_compared_with_wildcards() {
        assert!(is_expected("a b\nc", "a  b c\n") && is_expected("", "\n") && !is_expected("", "a"));
        assert!(!is_expected("a b", "a b c"));
        assert!(is_expected("a … c …", "a b c"));
        assert!(is_expected("lag … records · … claimed at …", "lag 0 records · claimed at 2"));
        assert!(is_expected("…done\n…", "x done"));
        assert!(!is_expected("a … d", "a b c"));
        assert!(!is_expected("… x …", "a b c"));
    }
}
