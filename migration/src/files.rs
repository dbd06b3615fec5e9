//! Compares the settings that are only in the nodes' own files, such as those for security. The migration does not copy
//! them, so every node must have them beforehand. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, record::HIDDEN};
use serde::{Deserialize, Serialize};

use crate::{codes, readiness::Problem};

/// Secrets that every node needs alike, each by its present name and its former ones.
pub const SHARED_SECRETS: [&[&str]; 2] =
    [&["password.encoder.secret"], &["delegation.token.secret.key", "delegation.token.master.key"]];

/// What a node reports of its own files. It has no secret: a digest of one byte can show that two nodes differ, but
/// confirms no guess.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSecurity {
    /// `authorizer.class.name` is set.
    pub has_authorizer: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_without_acl: bool,
    /// `super.users`.
    pub super_users: BTreeSet<String>,
    /// `authorizer.zookeeper.url`, with its hosts sorted. None if the ACLs are with the rest of the metadata.
    pub acl_place: Option<String>,
    /// `zookeeper.set.acl`.
    pub owns_znodes: bool,
    /// Digests of the secrets that every node needs, by key.
    pub secrets: BTreeMap<String, String>,
    /// Digests of the passwords of users that its file names, by user.
    pub users: BTreeMap<String, String>,
    /// Effective values of the settings that the active controller applies to the whole cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub controller_settings: BTreeMap<String, String>,
}

impl FileSecurity {
    /// Keeps only the names of the users and of the secrets. A client could use a digest to rule out most guesses.
    pub fn hide_digests(&mut self) {
        self.users.values_mut().chain(self.secrets.values_mut()).for_each(|digest| *digest = HIDDEN.to_owned());
    }
}

/// A connection that a node has tested, and that has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedConnection {
    /// Such as `controller 3000`.
    pub to: String,
    /// The error that the node got, or what is wrong with the other's certificate.
    pub why: String,
    /// It has authenticated, and lacks ClusterAction.
    pub is_denied: bool,
}

/// The files of all nodes that answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files {
    /// Of brokers.
    pub brokers: BTreeMap<BrokerId, FileSecurity>,
    /// Of controllers.
    pub controllers: BTreeMap<BrokerId, FileSecurity>,
    /// The connections that fail for each broker, with the keystores and passwords of its file.
    pub closed_to_brokers: BTreeMap<BrokerId, Vec<FailedConnection>>,
    /// The same for each controller.
    pub closed_to_controllers: BTreeMap<BrokerId, Vec<FailedConnection>>,
    /// Nodes that were asked and did not answer, each with what is unchecked.
    pub unchecked: Vec<String>,
}

impl Files {
    /// Records which of the nodes that were asked have not answered.
    pub(crate) fn record_unchecked(
        &mut self,
        brokers: &BTreeMap<BrokerId, String>,
        voters: &BTreeMap<BrokerId, String>,
    ) {
        // A broker that does not report its settings blocks the migration with a code of its own.
        for id in brokers.keys().filter(|id| !self.closed_to_brokers.contains_key(id)) {
            self.unchecked.push(format!("broker {id} (connections)"));
        }
        for id in voters.keys() {
            if !self.controllers.contains_key(id) {
                self.unchecked.push(format!("controller {id} (settings and connections)"));
            } else if !self.closed_to_controllers.contains_key(id) {
                self.unchecked.push(format!("controller {id} (connections)"));
            }
        }
    }

    fn all(&self) -> impl Iterator<Item = (String, &FileSecurity)> {
        let brokers = self.brokers.iter().map(|(id, files)| (format!("broker {id}"), files));
        brokers.chain(self.controllers.iter().map(|(id, files)| (format!("controller {id}"), files)))
    }
}

/// Reports the settings that the migration would change, or that would stop it half-way.
pub(crate) fn check(files: &Files, problems: &mut Vec<Problem>) {
    let policy = |files: &FileSecurity| match (files.has_authorizer, files.allows_without_acl) {
        (false, _) => "no authorizer (all requests are allowed)",
        (true, false) => "authorizer enabled",
        (true, true) => "authorizer enabled with allow.everyone.if.no.acl.found=true",
    };
    let policies = files.all().map(|(node, files)| (node, policy(files).to_owned()));
    problems.push(Problem::new(codes::POLICY_DIFFERS, differing(policies)));

    let judging = files.controllers.iter().filter(|(_, files)| files.has_authorizer);
    let super_users: BTreeSet<&String> = files.brokers.values().flat_map(|files| &files.super_users).collect();
    let unknown = judging.flat_map(|(id, controller)| {
        let missing = super_users.iter().filter(|user| !controller.super_users.contains(**user));
        missing.map(move |user| format!("{user} at controller {id}"))
    });
    problems.push(Problem::new(codes::SUPER_USERS_MISSING, unknown));
    let judges = files.all().filter(|(_, files)| files.has_authorizer);
    problems.push(acl_places(judges.map(|(node, files)| (node, files.acl_place.clone()))));

    let is_owned = files.brokers.values().any(|files| files.owns_znodes);
    let open = files.controllers.iter().filter(|(_, files)| is_owned && !files.owns_znodes);
    problems.push(Problem::new(codes::ZNODES_OPEN, open.map(|(id, _)| format!("controller {id}"))));

    let (mut refused, mut closed) = (Vec::new(), Vec::new());
    for (role, connections) in [("broker", &files.closed_to_brokers), ("controller", &files.closed_to_controllers)] {
        for (id, connection) in
            connections.iter().flat_map(|(id, connections)| connections.iter().map(move |connection| (id, connection)))
        {
            let places = if role == "broker" && connection.is_denied { &mut refused } else { &mut closed };
            places.push(format!("{role} {id} at {} ({})", connection.to, connection.why));
        }
    }
    problems.extend([Problem::new(codes::BROKERS_REFUSED, refused), Problem::new(codes::CONNECTION_FAILS, closed)]);

    let keys: BTreeSet<&String> = files.all().flat_map(|(_, files)| files.secrets.keys()).collect();
    let secrets = keys.into_iter().flat_map(|key| {
        // If one node hides the digest, only the presence of the secret can be compared.
        let hidden = files.all().filter_map(|(_, files)| files.secrets.get(key)).find(|digest| *digest == HIDDEN);
        let said = files
            .all()
            .map(|(node, files)| (node, told(files.secrets.get(key).map(|digest| hidden.unwrap_or(digest)))));
        differing(said).into_iter().map(move |place| format!("{key}, {place}"))
    });
    let users: BTreeSet<&String> = files.brokers.values().flat_map(|files| files.users.keys()).collect();
    let passwords = users.into_iter().flat_map(|user| {
        let hidden = files.brokers.values().filter_map(|files| files.users.get(user)).find(|digest| *digest == HIDDEN);
        let digest = |files: &FileSecurity| told(files.users.get(user).map(|digest| hidden.unwrap_or(digest)));
        let said = files.brokers.iter().map(|(id, files)| (format!("broker {id}"), digest(files)));
        differing(said).into_iter().map(move |place| format!("password of {user}, {place}"))
    });
    let places: Vec<String> = secrets.chain(passwords).collect();
    problems.push(Problem::new(codes::SECRETS_DIFFER, places));
    problems.push(Problem::new(codes::SETTINGS_DIFFER, changed_settings(files)));
    problems.push(Problem::new(codes::NODES_UNCHECKED, files.unchecked.iter().cloned()));
}

/// Any broker may be the controller before the migration and any voter after it, so every difference is a possible change.
fn changed_settings(files: &Files) -> Vec<String> {
    let keys: BTreeSet<&String> = files.all().flat_map(|(_, files)| files.controller_settings.keys()).collect();
    if files.controllers.is_empty() {
        return Vec::new();
    }
    let changed = keys.into_iter().filter_map(|key| {
        let values = differing(
            files.all().filter_map(|(node, files)| Some((node, files.controller_settings.get(key)?.clone()))),
        );
        (!values.is_empty()).then(|| format!("{key} ({})", values.join("; ")))
    });
    changed.collect()
}

/// Where each node looks for ACLs, unless all look in the same place.
pub fn acl_places(said: impl Iterator<Item = (String, Option<String>)>) -> Problem {
    let named = said.map(|(node, place)| (node, place.unwrap_or_else(|| "zookeeper.connect".to_owned())));
    Problem::new(codes::ACL_PLACE_DIFFERS, differing(named))
}

fn told(digest: Option<&String>) -> String {
    digest.map_or("none".to_owned(), |digest| format!("digest {digest}"))
}

/// Each node's value, unless all have the same.
fn differing(said: impl Iterator<Item = (String, String)>) -> Vec<String> {
    let mut by_word: BTreeMap<String, Vec<String>> = BTreeMap::new();
    said.for_each(|(node, word)| by_word.entry(word).or_default().push(node));
    match by_word.len() {
        0 | 1 => Vec::new(),
        _ => by_word.into_iter().map(|(word, nodes)| format!("{word}: {}", nodes.join(", "))).collect(),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    fn node(super_users: &[&str]) -> FileSecurity {
        FileSecurity {
            has_authorizer: true,
            super_users: super_users.iter().map(|user| (*user).to_owned()).collect(),
            secrets: BTreeMap::from([("delegation.token.secret.key".to_owned(), "01020304".to_owned())]),
            ..Default::default()
        }
    }

    fn found(files: &Files) -> Vec<String> {
        let mut problems = Vec::new();
        check(files, &mut problems);
        problems.iter().filter(|problem| problem.count > 0).map(ToString::to_string).collect()
    }

    #[test]
    fn nodes_that_agree_have_no_problem() {
        assert!(found(&Files::default()).is_empty());
        let all = ["User:broker", "User:admin"];
        let mut files = Files::default();
        files.brokers.extend([(1, node(&["User:admin"])), (2, node(&["User:admin"]))]);
        files.controllers.insert(3000, node(&all));
        assert!(found(&files).is_empty(), "{:?}", found(&files));
    }

    #[test]
    fn a_hidden_password_digest_differs_only_from_a_missing_user() {
        let with_ann = FileSecurity { users: [("ann".to_owned(), "0a".to_owned())].into(), ..Default::default() };
        let mut hidden = with_ann.clone();
        hidden.hide_digests();
        assert_eq!(hidden.users["ann"], HIDDEN);
        let mut files = Files { brokers: [(1, with_ann), (2, hidden)].into(), ..Default::default() };
        assert!(found(&files).is_empty(), "{:?}", found(&files));
        files.brokers.insert(3, FileSecurity::default());
        assert!(found(&files)[0].contains("password of ann, none: broker 3"), "{:?}", found(&files));
    }

    pub(crate) fn nodes_that_disagree() -> Files {
        let mut files = Files::default();
        let mut open = node(&["User:admin", "User:ops"]);
        open.allows_without_acl = true;
        open.owns_znodes = true;
        open.users.insert("ann".to_owned(), "0a".to_owned());
        files.brokers.extend([(1, open), (2, node(&["User:admin"]))]);
        let mut controller = node(&["User:admin"]);
        controller.secrets.clear();
        controller.acl_place = Some("zk:2181/acls".to_owned());
        files.controllers.insert(3000, controller);
        let connection = |to: &str, why: &str, is_denied| {
            vec![FailedConnection { to: to.to_owned(), why: why.to_owned(), is_denied }]
        };
        files.closed_to_brokers.insert(1, connection("controller 3000", "User:broker needs [ClusterAction]", true));
        files.closed_to_brokers.insert(2, connection("controller 3000", "its certificate is not trusted", false));
        files.closed_to_controllers.insert(3000, connection("broker 1", "User:ctl needs [ClusterAction]", true));
        files
    }

    /// In Apache Kafka's own migration, the authorization policy can change unnoticed when the brokers restart.
    #[test]
    fn what_the_migration_would_change_is_named() {
        let files = nodes_that_disagree();
        insta::assert_snapshot!(found(&files).join("\n"));
    }

    #[test]
    fn a_default_that_the_controllers_would_change_is_named() {
        let with_factor = |factor: &str| FileSecurity {
            controller_settings: [("default.replication.factor".to_owned(), factor.to_owned())].into(),
            ..Default::default()
        };
        let mut files = Files::default();
        files.brokers.insert(1, with_factor("3"));
        files.controllers.insert(10, with_factor("3"));
        assert!(found(&files).is_empty());
        files.controllers.insert(11, with_factor("1"));
        assert_eq!(
            found(&files),
            ["KM418 settings that would change with the migration (1): \
              default.replication.factor (1: controller 11; 3: broker 1, controller 10)"]
        );
    }
}
