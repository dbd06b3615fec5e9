//! ACLs, quotas, SCRAM users and tokens of an image beside the znodes that hold them. Pure.
//!
//! What a znode is to hold always comes from a whole image, never from what has changed in it: a list that was made from the change
//! alone would drop the other entries of its pattern, DENYs among them (CVE-2024-27309).

use std::collections::{BTreeMap, BTreeSet};

use imbl::{OrdMap, ordmap::DiffItem};
use kedge_metadata_state::image::{
    SecurityImage,
    security::{acl_content, acl_id},
};
use kedge_metadata_store::BadContent;

use crate::{
    ops::{CreateKind, Op},
    plan::Multi,
    tree::Tree,
    znodes::{self, Subject},
};

/// Everything that ZooKeeper holds, and the znodes that cannot be read.
pub(crate) fn read(tree: &Tree) -> (SecurityImage, Vec<BadContent>) {
    let (mut security, mut bad) = (SecurityImage::default(), Vec::new());
    for path in znodes::SECURITY_ROOTS.iter().flat_map(|root| tree.below(root)) {
        let data = tree.get(&path).map(|node| node.data.as_slice()).unwrap_or_default();
        let decoded = Subject::at(&path).and_then(|subject| match subject {
            Some(subject) => subject.decode(data, &mut security),
            None => Ok(()),
        });
        bad.extend(decoded.err().map(|problem| problem.at(&path)));
    }
    (security, bad)
}

/// Whether the znode is a list of ACLs, without which it is unknown what is denied.
pub(crate) fn hides_acls(bad: &BadContent) -> bool {
    matches!(Subject::at(&bad.place), Ok(Some(Subject::Acls { .. })))
}

/// The first znode of these subjects that cannot be decoded. A write replaces the whole znode, so it would drop the unknown entries.
pub(crate) fn first_undecodable(tree: &Tree, subjects: &BTreeSet<Subject>) -> Option<BadContent> {
    subjects.iter().find_map(|subject| {
        let place = subject.path()?;
        let problem = subject.decode(&tree.get(&place)?.data, &mut SecurityImage::default()).err()?;
        Some(problem.at(&place))
    })
}

/// Where subjects are, each with what it hangs below.
pub(crate) fn paths(subjects: &BTreeSet<Subject>) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for path in subjects.iter().filter_map(Subject::path) {
        paths.extend(parents(&path).into_iter().map(str::to_owned));
        paths.insert(path);
    }
    paths
}

/// What is known, with some subjects as ZooKeeper has them now. One that cannot be read stays as it was.
pub(crate) fn reread(known: &SecurityImage, tree: &Tree, subjects: &BTreeSet<Subject>) -> SecurityImage {
    let (mut found, mut is_read) = (SecurityImage::default(), BTreeSet::new());
    for subject in subjects {
        let Some(path) = subject.path() else { continue };
        let decoded = match tree.get(&path) {
            Some(node) => subject.decode(&node.data, &mut found),
            None => Ok(()),
        };
        match decoded {
            Ok(()) => _ = is_read.insert(subject.clone()),
            Err(problem) => {
                tracing::error!(
                    path,
                    %problem,
                    "a changed znode cannot be decoded; its previous content remains in effect"
                )
            }
        }
    }
    let mut now = known.clone();
    for (_, before) in contents(known, &is_read) {
        before.acls.keys().for_each(|id| _ = now.acls.remove(id));
        before.client_quotas.keys().for_each(|key| _ = now.client_quotas.remove(key));
        before.scram.keys().for_each(|key| _ = now.scram.remove(key));
        before.delegation_tokens.keys().for_each(|key| _ = now.delegation_tokens.remove(key));
    }
    now.acls.extend(found.acls);
    now.client_quotas.extend(found.client_quotas);
    now.scram.extend(found.scram);
    now.delegation_tokens.extend(found.delegation_tokens);
    now
}

/// [`reread`] for who looks at these subjects alone: without a walk over what is known, unless one of them cannot be read.
pub(crate) fn reread_alone(known: &SecurityImage, tree: &Tree, subjects: &BTreeSet<Subject>) -> SecurityImage {
    let mut found = SecurityImage::default();
    let is_read = |subject: &Subject| {
        let node = subject.path().and_then(|path| tree.get(&path));
        node.is_none_or(|node| subject.decode(&node.data, &mut found).is_ok())
    };
    if subjects.iter().all(is_read) { found } else { reread(known, tree, subjects) }
}

/// What differs between two images, as far as ZooKeeper has a place for it.
pub(crate) fn changed(before: &SecurityImage, after: &SecurityImage) -> BTreeSet<Subject> {
    fn differing<'a, K: Ord, V: PartialEq>(before: &'a OrdMap<K, V>, after: &'a OrdMap<K, V>) -> Vec<(&'a K, &'a V)> {
        let sides = before.diff(after).flat_map(|item| match item {
            DiffItem::Add(key, value) | DiffItem::Remove(key, value) => vec![(key, value)],
            DiffItem::Update { old, new } => vec![old, new],
        });
        sides.collect()
    }
    let acls = differing(&before.acls, &after.acls).into_iter().map(|(_, acl)| Subject::of_acl(acl));
    let quotas = differing(&before.client_quotas, &after.client_quotas);
    let quotas = quotas.into_iter().map(|((entity, _), _)| Subject::Client(entity.clone()));
    let users = differing(&before.scram, &after.scram).into_iter().map(|((user, _), _)| Subject::of_user(user));
    let tokens = differing(&before.delegation_tokens, &after.delegation_tokens);
    let tokens = tokens.into_iter().map(|(token_id, _)| Subject::Token(token_id.clone()));
    acls.chain(quotas).chain(users).chain(tokens).filter(|subject| subject.path().is_some()).collect()
}

/// All that an image says about each subject.
fn contents<'a>(security: &SecurityImage, subjects: &'a BTreeSet<Subject>) -> BTreeMap<&'a Subject, SecurityImage> {
    let mut contents: BTreeMap<&Subject, SecurityImage> = BTreeMap::new();
    let mut patterns = BTreeMap::new();
    for subject in subjects {
        let content = contents.entry(subject).or_default();
        match subject {
            Subject::Acls { resource_type, pattern_type, resource_name } => {
                patterns.insert((*resource_type, *pattern_type, resource_name.as_str()), subject);
            }
            Subject::Client(entity) => {
                let quotas = security.client_quotas.range((entity.clone(), String::new())..);
                let quotas = quotas.take_while(|((other, _), _)| other == entity);
                content.client_quotas = quotas.map(|(key, quota)| (key.clone(), quota.clone())).collect();
                if let [(kind, Some(user))] = entity.as_slice()
                    && kind == "user"
                {
                    let credentials = security.scram.range((user.clone(), i8::MIN)..=(user.clone(), i8::MAX));
                    content.scram = credentials.map(|(key, scram)| (key.clone(), scram.clone())).collect();
                }
            }
            Subject::Token(token_id) => {
                let token = security.delegation_tokens.get(token_id);
                content.delegation_tokens = token.map(|token| (token_id.clone(), token.clone())).into_iter().collect();
            }
        }
    }
    for (id, acl) in security.acls.iter().filter(|_| !patterns.is_empty()) {
        let (resource_type, pattern_type, resource_name, ..) = acl_content(acl);
        if let Some(subject) = patterns.get(&(resource_type, pattern_type, resource_name)) {
            contents.entry(subject).or_default().acls.insert(*id, acl.clone());
        }
    }
    contents
}

/// The operations that turn one image into another: each znode with the second image's content, and then the
/// notification that makes brokers read it.
pub(crate) fn plan(before: &SecurityImage, after: &SecurityImage, shadow: &Tree) -> Multi {
    let subjects = changed(before, after);
    let mut plan = SecurityPlan { tree: shadow.clone(), ops: Vec::new() };
    for (subject, content) in contents(after, &subjects) {
        plan.write(subject, content, &subjects);
    }
    plan.ops
}

struct SecurityPlan {
    /// The znodes after the operations so far.
    tree: Tree,
    ops: Multi,
}

impl SecurityPlan {
    fn write(&mut self, subject: &Subject, mut content: SecurityImage, subjects: &BTreeSet<Subject>) {
        let Some(path) = subject.path() else { return };
        // ZooKeeper stores no IDs of ACLs.
        content.acls = content
            .acls
            .into_iter()
            .map(|(_, mut acl)| {
                acl.id = acl_id(&acl);
                (acl.id, acl)
            })
            .collect();
        let (mut present, node) = (SecurityImage::default(), self.tree.get(&path));
        let is_readable = node.is_none_or(|node| subject.decode(&node.data, &mut present).is_ok());
        if is_readable && present == content {
            return;
        }
        let zk_version = node.map(|node| node.stat.zk_version);
        match (subject.encode(&content), zk_version) {
            (Some(data), Some(zk_version)) => self.ops.push(Op::set(path, data, Some(zk_version))),
            (Some(data), None) => {
                self.create_parents(&path);
                self.create(&path, data);
            }
            (None, Some(zk_version)) if !self.tree.children(&path).is_empty() => {
                self.ops.push(Op::set(path, znodes::encode_config([]), Some(zk_version)));
            }
            (None, _) => {
                self.delete(&path);
                self.delete_vain_parents(&path, subjects);
            }
        }
        let (path, data) = subject.notice();
        self.ops.push(Op::Create { path, data, kind: CreateKind::PersistentSequential });
    }

    fn create(&mut self, path: &str, data: Vec<u8>) {
        self.tree.insert(path, data.clone(), Default::default());
        self.ops.push(Op::create(path, data));
    }

    fn delete(&mut self, path: &str) {
        if let Some(zk_version) = self.tree.zk_version(path) {
            self.tree.remove(path);
            self.ops.push(Op::delete(path, Some(zk_version)));
        }
    }

    /// A parent is missing for the first ACL of a resource type, and for a user that has only quotas of its clients.
    fn create_parents(&mut self, path: &str) {
        for parent in parents(path) {
            if !self.tree.contains(parent) {
                self.create(parent, Vec::new());
            }
        }
    }

    /// As Kafka does from 3.5 on: a user whose last client is gone, and who has nothing else, goes too.
    fn delete_vain_parents(&mut self, path: &str, subjects: &BTreeSet<Subject>) {
        if !path.starts_with(znodes::USER_CONFIGS) {
            return;
        }
        for parent in parents(path).into_iter().rev() {
            let subject = Subject::at(parent).ok().flatten();
            let data = self.tree.get(parent).map(|node| node.data.as_slice()).unwrap_or_default();
            let is_vain = znodes::decode_config(data).is_ok_and(|config| config.is_empty());
            let is_planned = subject.is_some_and(|subject| subjects.contains(&subject));
            if !is_vain || is_planned || !self.tree.children(parent).is_empty() {
                return;
            }
            self.delete(parent);
        }
    }
}

/// The znodes above one, below the root that every broker makes sure of; the highest first.
fn parents(path: &str) -> Vec<&str> {
    let root = znodes::SECURITY_ROOTS.iter().find(|root| path.starts_with(&format!("{root}/")));
    let Some(root) = root else { return Vec::new() };
    let ends = path.match_indices('/').map(|(end, _)| end).filter(|end| *end > root.len());
    ends.map(|end| &path[..end]).collect()
}
