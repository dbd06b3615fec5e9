//! The authorizer's settings from the properties file.

/// `super.users` and `allow.everyone.if.no.acl.found`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Policy {
    /// Type and name of those who may do everything.
    super_users: Vec<(String, String)>,
    /// Whether a resource without any ACL is allowed.
    pub(crate) allow_everyone_if_no_acl_found: bool,
}

/// An entry of `super.users` that has no type.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is not a valid principal: use the form type:name, for example User:{0}")]
pub struct InvalidPrincipal(String);

impl Policy {
    /// Reads `super.users`: principals, separated by `;`.
    pub fn new(super_users: &str, allow_everyone_if_no_acl_found: bool) -> Result<Policy, InvalidPrincipal> {
        let named = super_users.split(';').map(str::trim).filter(|principal| !principal.is_empty());
        let parsed = named.map(|principal| match principal.split_once(':') {
            Some((principal_type, name)) => Ok((principal_type.to_owned(), name.to_owned())),
            None => Err(InvalidPrincipal(principal.to_owned())),
        });
        Ok(Policy { super_users: parsed.collect::<Result<_, _>>()?, allow_everyone_if_no_acl_found })
    }

    /// The policy while the cluster's ACLs are not loaded. The absence of an ACL proves nothing then, so it allows
    /// nothing.
    pub fn without_acls(&self) -> Policy {
        Policy { allow_everyone_if_no_acl_found: false, ..self.clone() }
    }

    /// Whether a principal may do everything.
    pub fn is_super_user(&self, principal_type: &str, name: &str) -> bool {
        self.super_users.iter().any(|(its_type, its_name)| its_name == name && its_type == principal_type)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn super_users_are_parted_by_semicolons_because_names_hold_commas() {
        let policy = Policy::new(" User:CN=broker1,O=x ;User:admin; ", false).unwrap();
        assert!(policy.is_super_user("User", "CN=broker1,O=x") && policy.is_super_user("User", "admin"));
        assert!(!policy.is_super_user("User", "User:admin") && !policy.is_super_user("Group", "admin"));
        assert!(Policy::new("User:a;admin", false).unwrap_err().to_string().contains("`admin`"));
    }
}
