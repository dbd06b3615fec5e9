//! Who may make a ZooKeeper-mode broker authenticate somewhere, and learn the digests of its secrets.
//!
//! `kedge migrate` tells a running broker where the voters are, and the broker then sends its credentials there. An authorizer decides
//! who may do that. Without one, Kafka allows every client everything, but gives none of them a node's password. So the caller has to
//! be one that has such credentials already, or that the operator has named.

use kedge_migration::files::FileSecurity;
use kedge_net::context::Principal;

/// The SASL users as which a node authenticates to others. A mechanism without a user name has an empty one.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnLogins {
    pub(crate) at_brokers: Option<String>,
    pub(crate) at_controllers: Option<String>,
}

/// Who sends a request.
#[derive(Clone, Copy)]
pub(crate) struct Caller<'a> {
    pub(crate) principal: &'a Principal,
    pub(crate) is_on_inter_broker_listener: bool,
}

impl OwnLogins {
    /// Whether a caller whom the authorizer has let through may name addresses at which this node authenticates.
    pub(crate) fn may_direct(&self, files: &FileSecurity, caller: Caller<'_>) -> bool {
        (self.at_brokers.is_none() && self.at_controllers.is_none()) || self.is_trusted(files, caller)
    }

    /// Whether such a caller gets the digests of this node's secrets.
    pub(crate) fn may_see_digests(&self, files: &FileSecurity, caller: Caller<'_>) -> bool {
        caller.is_on_inter_broker_listener && self.is_trusted(files, caller)
    }

    fn is_trusted(&self, files: &FileSecurity, caller: Caller<'_>) -> bool {
        let mut users = [&self.at_brokers, &self.at_controllers].into_iter().flatten();
        // Where the brokers have no user name, only their listener tells them from clients.
        let is_like_broker =
            self.at_brokers.as_ref().is_none_or(String::is_empty) && caller.is_on_inter_broker_listener;
        files.has_authorizer
            || is_like_broker
            || users.any(|user| !user.is_empty() && **user == *caller.principal.name)
            || files.super_users.contains(&caller.principal.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_an_authorizer_only_the_nodes_own_users_and_super_users_are_trusted() {
        let files = FileSecurity { super_users: ["User:admin".to_owned()].into(), ..Default::default() };
        let logins = |at_brokers: Option<&str>, at_controllers: Option<&str>| OwnLogins {
            at_brokers: at_brokers.map(str::to_owned),
            at_controllers: at_controllers.map(str::to_owned),
        };
        let cases = [
            (logins(None, None), "ANONYMOUS", false, (true, false)),
            (logins(None, None), "ANONYMOUS", true, (true, true)),
            (logins(Some("broker"), None), "alice", true, (false, false)),
            (logins(Some("broker"), None), "ANONYMOUS", false, (false, false)),
            (logins(Some("broker"), None), "broker", false, (true, false)),
            (logins(Some("broker"), None), "admin", true, (true, true)),
            (logins(Some("broker"), Some("kraft")), "kraft", true, (true, true)),
            (logins(None, Some("kraft")), "alice", false, (false, false)),
            (logins(Some(""), None), "", false, (false, false)),
            (logins(Some(""), None), "token-subject", true, (true, true)),
        ];
        for (logins, name, is_on_inter_broker_listener, expected) in cases {
            let principal = Principal { name: name.into(), ..Principal::anonymous() };
            let caller = Caller { principal: &principal, is_on_inter_broker_listener };
            let allowed = |files| (logins.may_direct(files, caller), logins.may_see_digests(files, caller));
            assert_eq!(allowed(&files), expected, "{logins:?} {name}");
            assert_eq!(
                allowed(&FileSecurity { has_authorizer: true, ..files.clone() }),
                (true, is_on_inter_broker_listener)
            );
        }
    }
}
