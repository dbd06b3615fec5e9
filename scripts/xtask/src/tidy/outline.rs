//! The parts of a Rust file's syntax tree that tidy checks: imports, functions, public results, ignored tests and test-only code.

use std::ops::{Range, RangeInclusive};

use proc_macro2::TokenTree;
use syn::{Attribute, Ident, Meta, UseTree, Visibility, spanned::Spanned, visit::Visit};

/// A path that a file names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NamedPath {
    pub(crate) segments: Vec<String>,
    pub(crate) line: usize,
    /// The path ends in `::*`.
    pub(crate) glob: bool,
}

/// One path of a `use` or `extern crate` item.
pub(crate) struct Import {
    pub(crate) path: NamedPath,
    /// The name that it has in the file. A glob import has none.
    pub(crate) local_name: Option<String>,
    /// Where it is in the file, in bytes.
    offset: usize,
}

/// A function with a body.
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) lines: RangeInclusive<usize>,
}

/// The result type of something that other crates can call: a `pub` function or alias, or a method of a `pub` trait.
pub(crate) struct PublicResult {
    pub(crate) line: usize,
    /// The second argument of `Result` is `String` or `&str`.
    pub(crate) is_error_text: bool,
    /// Where it is in the file, in bytes.
    offset: usize,
}

#[derive(Default)]
pub(crate) struct Outline {
    /// The imports outside test-only code.
    pub(crate) imports: Vec<Import>,
    pub(crate) functions: Vec<Function>,
    /// Those outside test-only code.
    pub(crate) public_results: Vec<PublicResult>,
    /// The lines of `#[ignore]` attributes, conditional ones included.
    pub(crate) ignored_tests: Vec<usize>,
    /// Byte ranges of `use` and `extern crate` items.
    import_ranges: Vec<Range<usize>>,
    /// Byte ranges of code under exactly `#[cfg(test)]`. Code under `cfg(any(test, ...))` reaches normal builds.
    test_ranges: Vec<Range<usize>>,
}

impl Outline {
    pub(crate) fn of(file: &syn::File) -> Outline {
        let mut outline = Outline::default();
        outline.mark_if_test_only(&file.attrs, file);
        outline.visit_file(file);
        let mut imports = std::mem::take(&mut outline.imports);
        imports.retain(|import| !outline.is_test_only(import.offset));
        let mut public_results = std::mem::take(&mut outline.public_results);
        public_results.retain(|result| !outline.is_test_only(result.offset));
        Outline { imports, public_results, ..outline }
    }

    pub(crate) fn is_test_only(&self, offset: usize) -> bool {
        self.test_ranges.iter().any(|range| range.contains(&offset))
    }

    pub(crate) fn is_in_import(&self, offset: usize) -> bool {
        self.import_ranges.iter().any(|range| range.contains(&offset))
    }

    fn mark_if_test_only(&mut self, attributes: &[Attribute], node: &impl Spanned) {
        let is_cfg_test = |attribute: &Attribute| {
            attribute.path().is_ident("cfg") && attribute.parse_args::<Ident>().is_ok_and(|name| name == "test")
        };
        if attributes.iter().any(is_cfg_test) {
            self.test_ranges.push(node.span().byte_range());
        }
    }

    fn add_function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let lines = signature.fn_token.span.start().line..=body.brace_token.span.close().end().line;
        self.functions.push(Function { name: signature.ident.to_string(), lines });
    }

    fn add_output(&mut self, visibility: &Visibility, signature: &syn::Signature) {
        if let syn::ReturnType::Type(_, output) = &signature.output {
            self.add_result(visibility, output);
        }
    }

    fn add_result(&mut self, visibility: &Visibility, result: &syn::Type) {
        if let (Visibility::Public(_), syn::Type::Path(path)) = (visibility, result)
            && let Some(last) = path.path.segments.last().filter(|last| last.ident == "Result")
            && let syn::PathArguments::AngleBracketed(arguments) = &last.arguments
            && let Some(syn::GenericArgument::Type(error)) = arguments.args.get(1)
        {
            let span = last.ident.span();
            let (line, offset) = (span.start().line, span.byte_range().start);
            self.public_results.push(PublicResult { line, is_error_text: is_text(error), offset });
        }
    }

    fn add_use_tree(&mut self, tree: &UseTree, prefix: &[String]) {
        match tree {
            UseTree::Path(path) => self.add_use_tree(&path.tree, &[prefix, &[path.ident.to_string()]].concat()),
            UseTree::Group(group) => group.items.iter().for_each(|tree| self.add_use_tree(tree, prefix)),
            UseTree::Name(name) => self.add_import(prefix, &name.ident, None),
            UseTree::Rename(rename) => self.add_import(prefix, &rename.ident, Some(&rename.rename)),
            UseTree::Glob(glob) => {
                let span = glob.span();
                let path = NamedPath { segments: prefix.to_vec(), line: span.start().line, glob: true };
                self.imports.push(Import { path, local_name: None, offset: span.byte_range().start });
            }
        }
    }

    fn add_import(&mut self, prefix: &[String], name: &Ident, alias: Option<&Ident>) {
        let mut segments = prefix.to_vec();
        if name != "self" || segments.is_empty() {
            segments.push(name.to_string());
        }
        let local_name = alias.map(Ident::to_string).or_else(|| segments.last().cloned());
        let path = NamedPath { segments, line: name.span().start().line, glob: false };
        self.imports.push(Import { path, local_name, offset: name.span().byte_range().start });
    }
}

fn is_text(error: &syn::Type) -> bool {
    match error {
        syn::Type::Path(path) => path.path.is_ident("String") || path.path.is_ident("str"),
        syn::Type::Reference(reference) => is_text(&reference.elem),
        _ => false,
    }
}

/// Visitor methods for the nodes that can have `#[cfg(test)]`, each with what else is recorded about it.
macro_rules! visit_nodes {
    ($($method:ident($node:ty) $(=> $record:expr)?;)*) => {$(
        fn $method(&mut self, node: &'ast $node) {
            self.mark_if_test_only(&node.attrs, node);
            $(let record: fn(&mut Outline, &$node) = $record; record(self, node);)?
            syn::visit::$method(self, node);
        }
    )*};
}

impl<'ast> Visit<'ast> for Outline {
    visit_nodes! {
        visit_item_use(syn::ItemUse) => |outline, item| {
            outline.import_ranges.push(item.span().byte_range());
            outline.add_use_tree(&item.tree, &[]);
        };
        visit_item_extern_crate(syn::ItemExternCrate) => |outline, item| {
            outline.import_ranges.push(item.span().byte_range());
            outline.add_import(&[], &item.ident, item.rename.as_ref().map(|(_, alias)| alias));
        };
        visit_item_fn(syn::ItemFn) => |outline, item| {
            outline.add_function(&item.sig, &item.block);
            outline.add_output(&item.vis, &item.sig);
        };
        visit_impl_item_fn(syn::ImplItemFn) => |outline, item| {
            outline.add_function(&item.sig, &item.block);
            outline.add_output(&item.vis, &item.sig);
        };
        visit_trait_item_fn(syn::TraitItemFn) => |outline, item| {
            item.default.iter().for_each(|body| outline.add_function(&item.sig, body));
        };
        visit_item_mod(syn::ItemMod);
        visit_item_impl(syn::ItemImpl);
        visit_item_struct(syn::ItemStruct);
        visit_item_enum(syn::ItemEnum);
        visit_item_trait(syn::ItemTrait) => |outline, item| {
            for member in &item.items {
                if let syn::TraitItem::Fn(method) = member {
                    outline.add_output(&item.vis, &method.sig);
                }
            }
        };
        visit_item_type(syn::ItemType) => |outline, item| outline.add_result(&item.vis, &item.ty);
        visit_item_const(syn::ItemConst);
        visit_item_static(syn::ItemStatic);
        visit_item_macro(syn::ItemMacro);
        visit_field(syn::Field);
        visit_field_value(syn::FieldValue);
        visit_variant(syn::Variant);
        visit_arm(syn::Arm);
        visit_local(syn::Local);
    }

    fn visit_attribute(&mut self, attribute: &'ast Attribute) {
        let is_ignore = match &attribute.meta {
            Meta::List(list) if list.path.is_ident("cfg_attr") => {
                list.tokens.clone().into_iter().any(|token| matches!(token, TokenTree::Ident(name) if name == "ignore"))
            }
            meta => meta.path().is_ident("ignore"),
        };
        if is_ignore {
            self.ignored_tests.push(attribute.pound_token.span.start().line);
        }
    }
}
