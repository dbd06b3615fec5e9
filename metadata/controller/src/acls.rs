//! CreateAcls, DeleteAcls and DescribeAcls. `metadata/authorizer` evaluates the ACLs.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    Authority, ErrorCode, Image,
    acl::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD, host_range},
    image::security::{acl_content, acl_id},
    records::{AccessControlEntryRecord, MetadataRecord, RemoveAccessControlEntryRecord},
};

use crate::{ApiError, ApiResult, Context, Decision, DecisionUnit, Subject, limits, random, zookeeper_limits};

/// In every field of a filter that is a code: any value.
const ANY: i8 = 1;
/// In the pattern type of a filter: every pattern that the name is under.
const MATCH: i8 = 2;

/// A filter for ACLs. The code Any, and a missing text, match everything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclFilter {
    /// Code of the resource type.
    pub resource_type: i8,
    /// The resource's name.
    pub resource_name: Option<String>,
    /// Code of the pattern type.
    pub pattern_type: i8,
    /// `User:alice`.
    pub principal: Option<String>,
    /// An address.
    pub host: Option<String>,
    /// Code of the operation.
    pub operation: i8,
    /// Code of the permission.
    pub permission_type: i8,
}

impl AclFilter {
    /// An ACL is one that is looked for.
    pub fn matches(&self, acl: &AccessControlEntryRecord) -> bool {
        let is_code = |wanted: i8, code: i8| wanted == ANY || wanted == code;
        let is_text = |wanted: &Option<String>, text: &str| wanted.as_deref().is_none_or(|wanted| wanted == text);
        is_code(self.resource_type, acl.resource_type)
            && is_code(self.operation, acl.operation)
            && is_code(self.permission_type, acl.permission_type)
            && is_text(&self.principal, &acl.principal)
            && is_text(&self.host, &acl.host)
            && self.matches_pattern(acl)
    }

    fn matches_pattern(&self, acl: &AccessControlEntryRecord) -> bool {
        let Some(name) = self.resource_name.as_deref().filter(|_| self.pattern_type == MATCH) else {
            return (self.pattern_type <= MATCH || self.pattern_type == acl.pattern_type)
                && self.resource_name.as_ref().is_none_or(|name| *name == acl.resource_name);
        };
        match PatternType::from_code(acl.pattern_type) {
            Some(PatternType::Prefixed) => name.starts_with(&acl.resource_name),
            _ => acl.resource_name == name || acl.resource_name == WILDCARD,
        }
    }

    /// The name that whatever it finds has.
    fn only_name(&self) -> Option<&str> {
        self.resource_name.as_deref().filter(|_| self.pattern_type != MATCH)
    }

    fn check(&self) -> ApiResult<()> {
        let is_resource = self.resource_type == ANY || ResourceType::from_code(self.resource_type).is_some();
        let is_pattern =
            matches!(self.pattern_type, ANY | MATCH) || PatternType::from_code(self.pattern_type).is_some();
        if !is_resource || !is_pattern {
            return Err(invalid("Unknown patternFilter."));
        }
        let is_operation = self.operation == ANY || Operation::from_code(self.operation).is_some();
        let is_permission = self.permission_type == ANY || Permission::from_code(self.permission_type).is_some();
        if !is_operation || !is_permission {
            return Err(invalid("Unknown entryFilter."));
        }
        Ok(())
    }
}

/// DescribeAcls (key 29): what fits the filter, in the order of their patterns.
pub fn describe_acls<'a>(image: &'a Image, filter: &AclFilter) -> ApiResult<Vec<&'a AccessControlEntryRecord>> {
    find(image.security.acls.values(), filter)
}

fn find<'a>(
    among: impl Iterator<Item = &'a AccessControlEntryRecord>,
    filter: &AclFilter,
) -> ApiResult<Vec<&'a AccessControlEntryRecord>> {
    filter.check()?;
    let mut found: Vec<_> = among.filter(|acl| filter.matches(acl)).collect();
    found.sort_by_key(|acl| acl_content(acl));
    Ok(found)
}

/// CreateAcls (key 30): a result for each ACL, in order. Creating an existing one succeeds.
pub fn create_acls(context: &mut Context<'_>, acls: &[AccessControlEntryRecord]) -> Decision<Vec<ApiResult<()>>> {
    let image = context.image;
    let mut response: Vec<ApiResult<()>> = acls.iter().map(|acl| check_new(image, acl)).collect();
    let valid = acls.iter().zip(&response).filter(|(_, result)| result.is_ok());
    let mut new: BTreeMap<_, _> = valid.map(|(acl, _)| (acl_content(acl), acl)).collect();
    if !new.is_empty() {
        for acl in image.security.acls.values() {
            new.remove(&acl_content(acl));
        }
    }
    if zookeeper_limits::apply_to(image) {
        let oversized = oversized_patterns(image, new.values().copied());
        for (acl, result) in acls.iter().zip(&mut response) {
            if let Some(error) = oversized.get(&pattern(acl)).filter(|_| new.contains_key(&acl_content(acl))) {
                *result = Err(error.clone());
            }
        }
        new.retain(|_, acl| !oversized.contains_key(&pattern(acl)));
    }
    let records = new.into_values().map(|acl| {
        let id = match image.dialect.authority {
            Authority::ZooKeeper => acl_id(acl),
            // Apache Kafka's authorizer fails, and skips other changes, if one update removes an ID and adds it again.
            Authority::KRaft => {
                random::unused_id(context.random, |id| (!image.security.acls.contains_key(&id)).then_some(id))
            }
        };
        let record = AccessControlEntryRecord { id, ..acl.clone() };
        (pattern(acl), record.into())
    });
    match units(image, records.collect()) {
        Ok(units) => Decision { units, response },
        Err(error) => Decision::unchanged(vec![Err(error); acls.len()]),
    }
}

/// The resource patterns whose znode has no room for the new ACLs.
fn oversized_patterns<'a>(
    image: &'a Image,
    new: impl Iterator<Item = &'a AccessControlEntryRecord>,
) -> BTreeMap<Pattern<'a>, ApiError> {
    let mut by_pattern: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for acl in new {
        by_pattern.entry(pattern(acl)).or_default().push(acl);
    }
    for acl in image.security.acls.values() {
        by_pattern.entry(pattern(acl)).and_modify(|acls| acls.push(acl));
    }
    by_pattern
        .into_iter()
        .filter_map(|(pattern, acls)| Some((pattern, zookeeper_limits::check_acls(&acls).err()?)))
        .collect()
}

/// DeleteAcls (key 31): what each filter found, and what is therefore gone.
pub fn delete_acls(
    context: &mut Context<'_>,
    filters: &[AclFilter],
) -> Decision<Vec<ApiResult<Vec<AccessControlEntryRecord>>>> {
    // Tools name each ACL by a filter of its own.
    let mut by_name: BTreeMap<_, Vec<_>> =
        filters.iter().filter_map(|filter| Some((filter.only_name()?, Vec::new()))).collect();
    for acl in context.image.security.acls.values() {
        by_name.get_mut(acl.resource_name.as_str()).into_iter().for_each(|acls| acls.push(acl));
    }
    let found = filters.iter().map(|filter| match filter.only_name() {
        Some(name) => find(by_name[name].iter().copied(), filter),
        None => describe_acls(context.image, filter),
    });
    let found: Vec<ApiResult<Vec<_>>> = found.collect();
    let mut deleted = BTreeSet::new();
    let once = found.iter().flatten().flatten().filter(|acl| deleted.insert(acl.id));
    let records = once.map(|acl| (pattern(acl), RemoveAccessControlEntryRecord { id: acl.id }.into())).collect();
    match units(context.image, records) {
        Ok(units) => {
            let owned = |acls: Vec<&AccessControlEntryRecord>| acls.into_iter().cloned().collect();
            Decision { units, response: found.into_iter().map(|result| result.map(owned)).collect() }
        }
        Err(error) => Decision::unchanged(vec![Err(error); filters.len()]),
    }
}

pub(crate) type Pattern<'a> = (i8, i8, &'a str);

pub(crate) fn pattern(acl: &AccessControlEntryRecord) -> Pattern<'_> {
    (acl.resource_type, acl.pattern_type, &acl.resource_name)
}

/// A quorum takes all changes or none. ZooKeeper has a znode for each pattern, and takes one at a time.
fn units(image: &Image, records: Vec<(Pattern<'_>, MetadataRecord)>) -> ApiResult<Vec<DecisionUnit>> {
    let is_quorum = image.dialect.authority == Authority::KRaft;
    if is_quorum && records.len() > limits::RECORDS_PER_BATCH_MAX {
        let why = "Unable to perform excessively large batch operation.";
        return Err(ApiError::new(ErrorCode::POLICY_VIOLATION, why));
    }
    let mut units: BTreeMap<Option<Pattern<'_>>, Vec<MetadataRecord>> = BTreeMap::new();
    for (pattern, record) in records {
        units.entry((!is_quorum).then_some(pattern)).or_default().push(record);
    }
    Ok(units.into_values().map(|records| DecisionUnit::new(Subject::Security, records)).collect())
}

fn check_new(image: &Image, acl: &AccessControlEntryRecord) -> ApiResult<()> {
    let unknown = |what: &str, code: i8| {
        let name = if code == ANY { "ANY" } else { "UNKNOWN" };
        invalid(format!("Invalid {what} {name}"))
    };
    let resource_type =
        ResourceType::from_code(acl.resource_type).ok_or_else(|| unknown("resourceType", acl.resource_type))?;
    if PatternType::from_code(acl.pattern_type).is_none() {
        return Err(match acl.pattern_type {
            MATCH => invalid("Invalid patternType MATCH"),
            code => unknown("patternType", code),
        });
    }
    // Apache Kafka 3 cannot load an ACL for the operation that Kafka 4 has added.
    let is_kafka_4 = !zookeeper_limits::apply_to(image) && image.features.follows_kafka_4();
    let operation = Operation::from_code(acl.operation).filter(|it| is_kafka_4 || *it != Operation::TwoPhaseCommit);
    operation.ok_or_else(|| unknown("operation", acl.operation))?;
    Permission::from_code(acl.permission_type).ok_or_else(|| unknown("permissionType", acl.permission_type))?;
    if !acl.principal.contains(':') {
        let reason = "no colon is present separating the principal type from the principal name";
        return Err(invalid(format!("Could not parse principal from `{}` ({reason})", acl.principal)));
    }
    if resource_type == ResourceType::Cluster && acl.resource_name != CLUSTER_NAME {
        return Err(invalid(format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}")));
    }
    if acl.resource_name.is_empty() {
        return Err(invalid("Invalid empty resource name"));
    }
    if zookeeper_limits::apply_to(image) {
        zookeeper_limits::check_name(&acl.resource_name)?;
    } else if acl.host.contains('/') {
        if !image.features.metadata_version_or_default().is_cidr_acl_supported() {
            let why = "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.";
            return Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, why));
        }
        host_range(&acl.host).ok_or_else(|| invalid(format!("Invalid CIDR notation '{:.255}'", acl.host)))?;
    }
    Ok(())
}

fn invalid(why: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, why)
}
