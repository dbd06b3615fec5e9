//! A Rust file as tidy sees it: its tokens, and the paths that it names. Macros are not expanded and types are not resolved.
//!
//! Checks for names use the tokens and not the syntax tree, because only the tokens include the arguments of macro calls.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use proc_macro2::{TokenStream, TokenTree};

use super::outline::{NamedPath, Outline};

/// How many times an import of an import is followed. The limit ends cycles.
const IMPORT_STEPS_MAX: usize = 4;

/// An identifier, a `::` or one character of punctuation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) text: String,
    /// Counted from 1.
    pub(crate) line: usize,
    bytes: Range<usize>,
}

impl Token {
    fn is_identifier(&self) -> bool {
        self.text.starts_with(|c: char| c.is_alphabetic() || c == '_')
    }
}

pub(crate) struct Source {
    pub(crate) text: String,
    /// The same lines with literals replaced by spaces.
    pub(crate) without_literals: String,
    /// The same lines with comments and literals replaced by spaces.
    pub(crate) code: String,
    /// The tokens of `code`.
    pub(crate) tokens: Vec<Token>,
    literals: Vec<Range<usize>>,
    pub(crate) outline: Outline,
}

impl Source {
    pub(crate) fn parse(text: String) -> syn::Result<Source> {
        let stream: TokenStream = text.parse()?;
        let mut flat = FlatTokens { text: &text, tokens: Vec::new(), literals: Vec::new() };
        flat.add_all(stream.clone());
        let FlatTokens { tokens, literals, .. } = flat;
        let outline = Outline::of(&syn::parse2(stream)?);

        let blank: String = text.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
        let without_literals = overlay(&text, &blank, literals.iter().cloned());
        let code = overlay(&blank, &text, tokens.iter().map(|token| token.bytes.clone()));
        Ok(Source { text, without_literals, code, tokens, literals, outline })
    }

    /// The lines of the `//!` header, without the marker.
    pub(crate) fn header(&self) -> Vec<&str> {
        let lines = self.text.lines().skip_while(|line| line.trim().is_empty());
        lines.map_while(|line| line.trim_start().strip_prefix("//!")).map(str::trim).collect()
    }

    /// The tokens that normal builds compile.
    pub(crate) fn non_test_tokens(&self) -> Vec<&Token> {
        self.tokens.iter().filter(|token| !self.outline.is_test_only(token.bytes.start)).collect()
    }

    /// The literals that normal builds compile, as they are written, each with its first byte's position.
    pub(crate) fn non_test_literals(&self) -> impl Iterator<Item = (usize, &str)> {
        let compiled = self.literals.iter().filter(|bytes| !self.outline.is_test_only(bytes.start));
        compiled.map(|bytes| (bytes.start, &self.text[bytes.clone()]))
    }

    /// The modules declared as `#[cfg(test)] mod name;`. Their files are test code.
    pub(crate) fn test_modules(&self) -> BTreeSet<String> {
        let declarations = self.tokens.windows(3).filter(|three| three[0].text == "mod" && three[2].text == ";");
        let names = declarations.map(|three| &three[1]).filter(|name| self.outline.is_test_only(name.bytes.start));
        names.map(|name| name.text.clone()).collect()
    }

    /// Every path that non-test code names. A first segment that the file imports is replaced by the imported path.
    pub(crate) fn paths(&self) -> Vec<NamedPath> {
        let imports = &self.outline.imports;
        let by_local_name: BTreeMap<&String, &Vec<String>> =
            imports.iter().filter_map(|import| Some((import.local_name.as_ref()?, &import.path.segments))).collect();
        let mut paths: Vec<NamedPath> = imports.iter().map(|import| import.path.clone()).collect();
        paths.extend(self.paths_outside_imports());
        for path in &mut paths {
            for _ in 0..IMPORT_STEPS_MAX {
                match by_local_name.get(&path.segments[0]) {
                    Some(imported) if imported[0] != path.segments[0] => {
                        path.segments.splice(0..1, imported.iter().cloned());
                    }
                    _ => break,
                }
            }
        }
        paths
    }

    fn paths_outside_imports(&self) -> Vec<NamedPath> {
        let mut tokens = self.non_test_tokens();
        tokens.retain(|token| !self.outline.is_in_import(token.bytes.start));
        let continues = |left: &&Token, right: &&Token| {
            (left.is_identifier() && right.text == "::") || (left.text == "::" && right.is_identifier())
        };
        let path = |run: &[&Token]| {
            let segments: Vec<String> =
                run.iter().filter(|token| token.is_identifier()).map(|token| token.text.clone()).collect();
            (!segments.is_empty()).then(|| NamedPath { segments, line: run[0].line, glob: false })
        };
        tokens.chunk_by(continues).filter_map(path).collect()
    }
}

/// `base` with these byte ranges taken from `top`, which has the same length.
fn overlay(base: &str, top: &str, ranges: impl Iterator<Item = Range<usize>>) -> String {
    let mut bytes = base.as_bytes().to_vec();
    for range in ranges {
        bytes[range.clone()].copy_from_slice(&top.as_bytes()[range]);
    }
    String::from_utf8(bytes).expect("tokens begin and end at character boundaries")
}

/// Turns the token tree of `text` into a list.
struct FlatTokens<'a> {
    text: &'a str,
    tokens: Vec<Token>,
    literals: Vec<Range<usize>>,
}

impl FlatTokens<'_> {
    fn add_all(&mut self, stream: TokenStream) {
        for tree in stream {
            let bytes = tree.span().byte_range();
            // The lexer turns a doc comment into an attribute whose tokens all span the comment.
            if matches!(self.text.as_bytes()[bytes.clone()], [b'/', b'/' | b'*', ..]) {
                continue;
            }
            match tree {
                TokenTree::Group(group) => {
                    self.add(bytes.start..bytes.start + 1);
                    self.add_all(group.stream());
                    self.add(bytes.end - 1..bytes.end);
                }
                TokenTree::Literal(_) => self.literals.push(bytes),
                TokenTree::Ident(_) | TokenTree::Punct(_) => self.add(bytes),
            }
        }
    }

    fn add(&mut self, bytes: Range<usize>) {
        let (line_before, end_before) = self.tokens.last().map_or((1, 0), |last| (last.line, last.bytes.end));
        let line = line_before + self.text[end_before..bytes.start].bytes().filter(|byte| *byte == b'\n').count();
        let text = &self.text[bytes.clone()];
        match self.tokens.last_mut() {
            Some(last) if last.text == ":" && text == ":" && last.bytes.end == bytes.start => {
                last.text.push(':');
                last.bytes.end = bytes.end;
            }
            _ => self.tokens.push(Token { text: text.to_owned(), line, bytes }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(text: &str) -> Vec<String> {
        let source = Source::parse(text.to_string()).unwrap();
        source.paths().iter().map(|p| p.segments.join("::") + if p.glob { "::*" } else { "" }).collect()
    }

    #[test]
    fn literals_and_comments_are_not_code() {
        let text = "fn f() { let a = \"tokio::x\"; // rand::y\n/* std /* net */ fs */ let b = r#\"a\"std::fs\"#; let c = '\"'; let d: &'static str; }";
        let source = Source::parse(text.to_string()).unwrap();
        for hidden in ["tokio", "rand", "net", "fs"] {
            assert!(!source.code.contains(hidden), "{hidden} in {}", source.code);
        }
        assert!(source.without_literals.contains("rand::y") && !source.without_literals.contains("tokio"));
        assert!(source.code.contains("let d: &'static str;"));
    }

    #[test]
    fn use_trees_and_aliases_are_followed() {
        let found =
            paths("use std::{fs::{self, File}, io as stream, net::*};\nfn f() { stream::stdin(); File::open; }");
        for wanted in ["std::fs", "std::fs::File", "std::net::*", "std::io::stdin", "std::fs::File::open"] {
            assert!(found.iter().any(|path| path == wanted), "{wanted} not in {found:?}");
        }
    }

    #[test]
    fn only_exact_cfg_test_hides_an_item() {
        let text = "#[cfg(test)] mod tests { fn f() { let s = \"}\"; a::x(); } }\nfn g() { b::y(); }\n#[cfg(not(test))] mod n { use c::z; }\n#[cfg(test)] use d::w;\nuse e::v;";
        let found = paths(text).join(" ");
        assert!(!found.contains("a::x") && !found.contains("d::w"), "{found}");
        assert!(found.contains("b::y") && found.contains("c::z") && found.contains("e::v"), "{found}");
    }

    #[test]
    fn paths_in_macro_calls_are_found_and_those_in_doc_comments_are_not() {
        let found = paths("/// See rand::x, é.\nfn f() { assert!(std::fs::exists(1)); }").join(" ");
        assert!(found.contains("std::fs::exists") && !found.contains("rand") && !found.contains("doc"), "{found}");
    }
}
