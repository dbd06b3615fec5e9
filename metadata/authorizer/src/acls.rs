//! The index of the ACLs, and the decision.

use core::net::IpAddr;

use imbl::{OrdMap, ordmap::DiffItem};
use kedge_metadata_state::{
    Uuid,
    acl::{Operation, PatternType, Permission, ResourceType, WILDCARD},
    records::AccessControlEntryRecord,
};

use crate::{Policy, host::Host, patterns::Patterns};

/// The type of the principal that stands for everybody.
const USER: &str = "User";

/// Who asks, and from where.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    /// The principal's type.
    pub principal_type: &'a str,
    /// The principal's name.
    pub name: &'a str,
    /// The client's address.
    pub address: IpAddr,
}

/// What a decision rests on.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rule<'a> {
    /// `super.users`.
    SuperUser,
    /// No ACL fits.
    Default,
    /// This ACL.
    Acl(&'a AccessControlEntryRecord),
}

/// Whether something is allowed, and why.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Decision<'a> {
    /// It is allowed.
    pub is_allowed: bool,
    /// What says so.
    pub rule: Rule<'a>,
}

/// The ACLs of an image, by who they are about.
#[derive(Clone, Debug, Default)]
pub struct Acls {
    /// Whether a host in CIDR notation matches its addresses. Kafka 3 stores such a host, but it matches nobody there.
    pub matches_ranges: bool,
    by_id: OrdMap<Uuid, AccessControlEntryRecord>,
    by_resource_type: OrdMap<ResourceType, ResourceTypeAcls>,
}

/// The ACLs about one type of resource.
#[derive(Clone, Debug, Default)]
struct ResourceTypeAcls {
    /// By the principal's type, then its name.
    by_principal: OrdMap<String, OrdMap<String, Patterns<Vec<Entry>>>>,
    /// How many ACLs a pattern has, whoever they are about.
    counts: Patterns<usize>,
}

/// An ACL, as a decision reads it.
#[derive(Clone, Copy, Debug)]
struct Entry {
    id: Uuid,
    host: Host,
    operation: i8,
    permission: i8,
}

impl Entry {
    fn is_deny(self) -> bool {
        // As Kafka: what does not say Allow denies.
        self.permission != Permission::Allow.code()
    }

    fn names(self, operation: Operation) -> bool {
        self.operation == Operation::All.code() || self.operation == operation.code()
    }

    /// An ACL that allows an operation also allows the ones that it implies. One that denies does not.
    fn allows(self, operation: Operation) -> bool {
        use Operation::*;
        let implied_by: &[Operation] = match operation {
            Describe => &[Read, Write, Delete, Alter],
            DescribeConfigs => &[AlterConfigs],
            _ => &[],
        };
        !self.is_deny() && (self.names(operation) || implied_by.iter().any(|other| self.operation == other.code()))
    }
}

impl Acls {
    /// The ACLs themselves, by id.
    pub fn by_id(&self) -> &OrdMap<Uuid, AccessControlEntryRecord> {
        &self.by_id
    }

    /// Follows the image's ACLs. Costs what has changed.
    pub fn update(&mut self, acls: &OrdMap<Uuid, AccessControlEntryRecord>) {
        let before = std::mem::replace(&mut self.by_id, acls.clone());
        for item in before.diff(acls) {
            match item {
                DiffItem::Add(_, acl) => self.insert(acl),
                DiffItem::Remove(_, acl) => self.remove(acl),
                DiffItem::Update { old: (_, old), new: (_, new) } => {
                    self.remove(old);
                    self.insert(new);
                }
            }
        }
    }

    fn insert(&mut self, acl: &AccessControlEntryRecord) {
        let entry = Entry {
            id: acl.id,
            host: Host::parse(&acl.host),
            operation: acl.operation,
            permission: acl.permission_type,
        };
        self.change(acl, |entries| entries.push(entry), |count| *count += 1);
    }

    fn remove(&mut self, acl: &AccessControlEntryRecord) {
        self.change(acl, |entries| entries.retain(|entry| entry.id != acl.id), |count| *count -= 1);
    }

    fn change(
        &mut self,
        acl: &AccessControlEntryRecord,
        change: impl FnOnce(&mut Vec<Entry>),
        count: impl FnOnce(&mut usize),
    ) {
        // Nobody asks for a resource of another type.
        let Some(resource_type) = ResourceType::from_code(acl.resource_type) else { return };
        // As Kafka: what is not literal is a prefix.
        let pattern_type = PatternType::from_code(acl.pattern_type).unwrap_or(PatternType::Prefixed);
        let acls = self.by_resource_type.entry(resource_type).or_default();
        acls.counts.change(pattern_type, &acl.resource_name, |pattern| {
            count(pattern);
            *pattern > 0
        });
        // A principal without a type is nobody's.
        let Some((principal_type, name)) = acl.principal.split_once(':') else { return };
        let of_type = acls.by_principal.entry(principal_type.to_owned()).or_default();
        let patterns = of_type.entry(name.to_owned()).or_default();
        patterns.change(pattern_type, &acl.resource_name, |entries| {
            change(entries);
            !entries.is_empty()
        });
        if patterns.is_empty() {
            of_type.remove(name);
        }
    }

    /// Whether a principal may perform an operation on a resource.
    pub fn decide(
        &self,
        policy: &Policy,
        asker: Requester<'_>,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Decision<'_> {
        if policy.is_super_user(asker.principal_type, asker.name) {
            return Decision { is_allowed: true, rule: Rule::SuperUser };
        }
        let Some(acls) = self.by_resource_type.get(&resource_type) else {
            return Decision { is_allowed: policy.allow_everyone_if_no_acl_found, rule: Rule::Default };
        };
        let address = asker.address.to_canonical();
        let mut allowing = None;
        for entry in acls.about(asker).flat_map(|patterns| patterns.matching(name)).flatten() {
            if !entry.host.matches(address, self.matches_ranges) {
            } else if entry.is_deny() && entry.names(operation) {
                return Decision { is_allowed: false, rule: self.rule(entry) };
            } else if entry.allows(operation) {
                allowing = Some(entry);
            }
        }
        match allowing {
            Some(entry) => Decision { is_allowed: true, rule: self.rule(entry) },
            None => Decision {
                is_allowed: policy.allow_everyone_if_no_acl_found && acls.counts.matching(name).next().is_none(),
                rule: Rule::Default,
            },
        }
    }

    /// Whether a principal may perform an operation on at least one resource of a type, which need not exist (Kafka's
    /// `authorizeByResourceType`).
    pub fn decide_for_any(
        &self,
        policy: &Policy,
        asker: Requester<'_>,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        // Kafka first checks a resource of this name. That admits a super user, and anybody if resources without an ACL
        // are allowed.
        if self.decide(policy, asker, operation, resource_type, "hardcode").is_allowed {
            return true;
        }
        let Some(acls) = self.by_resource_type.get(&resource_type) else { return false };
        let address = asker.address.to_canonical();
        let says = |entries: &[Entry], deny: bool| {
            let mut named = entries
                .iter()
                .filter(|entry| entry.host.matches(address, self.matches_ranges) && entry.names(operation));
            named.any(|entry| entry.is_deny() == deny)
        };
        let is_denied = |entries: &Vec<Entry>| says(entries, true);
        let about = || acls.about(asker);
        if about().any(|patterns| patterns.literal(WILDCARD).is_some_and(is_denied)) {
            return false;
        }
        let is_covered = |pattern_type: PatternType, name: &str| {
            about().any(|patterns| {
                (pattern_type == PatternType::Literal && patterns.literal(name).is_some_and(is_denied))
                    || patterns.prefixes_of(name).any(is_denied)
            })
        };
        about().flat_map(Patterns::iter).any(|(pattern_type, name, entries)| {
            let is_any = pattern_type == PatternType::Literal && name == WILDCARD;
            says(entries, false) && (is_any || !is_covered(pattern_type, name))
        })
    }

    fn rule(&self, entry: &Entry) -> Rule<'_> {
        self.by_id.get(&entry.id).map_or(Rule::Default, Rule::Acl)
    }
}

impl ResourceTypeAcls {
    /// The ACLs of this principal, and those of the wildcard principal.
    fn about<'a>(&'a self, asker: Requester<'a>) -> impl Iterator<Item = &'a Patterns<Vec<Entry>>> {
        let own = (asker.principal_type, asker.name);
        let everybody = (USER, WILDCARD);
        let both = [own, everybody].into_iter().take(if own == everybody { 1 } else { 2 });
        both.filter_map(|(principal_type, name)| self.by_principal.get(principal_type)?.get(name))
    }
}
