//! Compares the index with a direct implementation of Kafka's documented semantics. It uses few names, so that the ACLs
//! overlap.

use imbl::OrdMap;
use kedge_metadata_state::{
    Uuid,
    acl::{Operation, PatternType, Permission, ResourceType},
    records::AccessControlEntryRecord,
    split_mix::Random,
};
use proptest::prelude::*;

use crate::{Acls, Policy, Requester, Rule, host_text};

type ById = OrdMap<Uuid, AccessControlEntryRecord>;

const NAMES: &[&str] = &["a", "ab", "abc", "b", "bé", "é", "*", "hardcode"];
const PRINCIPALS: &[&str] = &["User:a", "User:b", "Group:a", "User:*", "User:a:b"];
const HOSTS: &[&str] = &["10.0.0.1", "0:0:0:0:0:0:0:1", "*", "::1"];
const ADDRESSES: &[&str] = &["10.0.0.1", "::ffff:10.0.0.1", "::1", "10.0.0.2"];

fn acl() -> impl Strategy<Value = AccessControlEntryRecord> {
    let pattern = (prop::sample::select(NAMES), prop::sample::select(PatternType::ALL));
    let who = (prop::sample::select(PRINCIPALS), prop::sample::select(HOSTS));
    let what = (prop::sample::select(Operation::ALL), prop::sample::select(Permission::ALL), 2..4_i8);
    (0..40_u64, pattern, who, what).prop_map(
        |(id, (name, pattern_type), (principal, host), (operation, permission, kind))| AccessControlEntryRecord {
            id: Uuid::from_bytes([id as u8; 16]),
            resource_type: kind,
            resource_name: name.to_owned(),
            pattern_type: pattern_type.code(),
            principal: principal.to_owned(),
            host: host.to_owned(),
            operation: operation.code(),
            permission_type: permission.code(),
        },
    )
}

/// One decision, as section by section Kafka's documentation says it: every ACL is looked at.
fn decide_slowly(
    acls: &ById,
    policy: &Policy,
    asker: Requester<'_>,
    operation: Operation,
    kind: ResourceType,
    name: &str,
) -> bool {
    if policy.is_super_user(asker.principal_type, asker.name) {
        return true;
    }
    let principal = format!("{}:{}", asker.principal_type, asker.name);
    let is_about_name = |acl: &&AccessControlEntryRecord| {
        acl.resource_type == kind.code()
            && match PatternType::from_code(acl.pattern_type).unwrap() {
                PatternType::Literal => acl.resource_name == name || acl.resource_name == "*",
                PatternType::Prefixed => name.starts_with(&acl.resource_name),
            }
    };
    let of_name: Vec<&AccessControlEntryRecord> = acls.values().filter(is_about_name).collect();
    if of_name.is_empty() {
        return policy.allow_everyone_if_no_acl_found;
    }
    let says = |permission: Permission, operations: &[Operation]| {
        of_name.iter().any(|acl| {
            acl.permission_type == permission.code()
                && (acl.principal == principal || acl.principal == "User:*")
                && (acl.host == host_text(asker.address) || acl.host == "*")
                && (acl.operation == Operation::All.code() || operations.iter().any(|it| it.code() == acl.operation))
        })
    };
    use Operation::*;
    let allowed_by: &[Operation] = match operation {
        Describe => &[Describe, Read, Write, Delete, Alter],
        DescribeConfigs => &[DescribeConfigs, AlterConfigs],
        _ => &[operation],
    };
    !says(Permission::Deny, &[operation]) && says(Permission::Allow, allowed_by)
}

/// Kafka's loop over all ACLs (`Authorizer.authorizeByResourceType`).
fn decide_for_any_slowly(
    acls: &ById,
    policy: &Policy,
    asker: Requester<'_>,
    operation: Operation,
    kind: ResourceType,
) -> bool {
    if decide_slowly(acls, policy, asker, operation, kind, "hardcode") {
        return true;
    }
    let principal = format!("{}:{}", asker.principal_type, asker.name);
    let mine: Vec<&AccessControlEntryRecord> = acls
        .values()
        .filter(|acl| acl.resource_type == kind.code())
        .filter(|acl| acl.host == host_text(asker.address) || acl.host == "*")
        .filter(|acl| acl.principal == principal || acl.principal == "User:*")
        .filter(|acl| acl.operation == operation.code() || acl.operation == Operation::All.code())
        .collect();
    let of = |permission: Permission, pattern_type: PatternType| {
        let fits = move |acl: &&&AccessControlEntryRecord| {
            acl.permission_type == permission.code() && acl.pattern_type == pattern_type.code()
        };
        mine.iter().filter(fits).map(|acl| acl.resource_name.as_str()).collect::<Vec<_>>()
    };
    let (denied, denied_prefixes) =
        (of(Permission::Deny, PatternType::Literal), of(Permission::Deny, PatternType::Prefixed));
    let (allowed, allowed_prefixes) =
        (of(Permission::Allow, PatternType::Literal), of(Permission::Allow, PatternType::Prefixed));
    let is_free = |name: &str| !denied_prefixes.iter().any(|prefix| name.starts_with(prefix));
    !denied.contains(&"*")
        && (allowed.contains(&"*")
            || allowed.iter().any(|name| !denied.contains(name) && is_free(name))
            || allowed_prefixes.iter().any(|name| is_free(name)))
}

#[test]
fn among_thousands_no_acl_that_comes_or_goes_is_missed() {
    let (policy, mut random) = (Policy::new("", false).unwrap(), Random::new(1));
    let asker = Requester { principal_type: "User", name: "a", address: "::1".parse().unwrap() };
    let (mut by_id, mut index) = (ById::new(), Acls::default());
    for _ in 0..2_000 {
        let numbers: Vec<u64> = (0..20).map(|_| random.next_u64() % 5_000).collect();
        for number in &numbers {
            let acl = AccessControlEntryRecord {
                id: Uuid::from_u128((*number).into()),
                resource_type: ResourceType::Topic.code(),
                resource_name: number.to_string(),
                pattern_type: PatternType::Literal.code(),
                principal: "User:a".to_owned(),
                host: "*".to_owned(),
                operation: Operation::Read.code(),
                permission_type: Permission::Allow.code(),
            };
            if by_id.remove(&acl.id).is_none() {
                by_id.insert(acl.id, acl);
            }
        }
        index.update(&by_id);
        for number in numbers {
            let decision = index.decide(&policy, asker, Operation::Read, ResourceType::Topic, &number.to_string());
            assert_eq!(decision.is_allowed, by_id.contains_key(&Uuid::from_u128(number.into())), "{number}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    /// Also: an index that has followed changes is the one made at once.
    #[test]
    fn the_index_agrees_with_a_scan_of_all_acls(
        steps in prop::collection::vec(prop::collection::vec((acl(), any::<bool>()), 0..8), 1..5),
        allow_everyone in any::<bool>(),
    ) {
        let policy = Policy::new("User:b", allow_everyone).unwrap();
        let (mut by_id, mut index) = (ById::new(), Acls::default());
        for step in steps {
            for (acl, is_there) in step {
                if is_there { by_id.insert(acl.id, acl); } else { by_id.remove(&acl.id); }
            }
            index.update(&by_id);
            for principal in ["User:a", "User:b", "Group:a", "User:c", "User:a:b"] {
                let (principal_type, name) = principal.split_once(':').unwrap();
                for address in ADDRESSES {
                    let asker = Requester { principal_type, name, address: address.parse().unwrap() };
                    for operation in Operation::ALL.iter().copied().filter(|it| *it != Operation::All) {
                        for resource in NAMES.iter().chain(&["abcd", "c"]) {
                            let fast = index.decide(&policy, asker, operation, ResourceType::Topic, resource);
                            let slow = decide_slowly(&by_id, &policy, asker, operation, ResourceType::Topic, resource);
                            prop_assert_eq!(fast.is_allowed, slow, "{} {:?} {} {:?}", principal, operation, resource, fast);
                        }
                        let fast = index.decide_for_any(&policy, asker, operation, ResourceType::Topic);
                        let slow = decide_for_any_slowly(&by_id, &policy, asker, operation, ResourceType::Topic);
                        prop_assert_eq!(fast, slow, "{} {:?} on any", principal, operation);
                    }
                }
            }
        }
        // Nothing is left of what is gone.
        index.update(&ById::new());
        let asker = Requester { principal_type: "User", name: "a", address: "::1".parse().unwrap() };
        for resource in NAMES {
            let decision = index.decide(&policy, asker, Operation::Read, ResourceType::Topic, resource);
            prop_assert_eq!(decision.is_allowed, allow_everyone);
            prop_assert_eq!(decision.rule, Rule::Default);
        }
    }
}
