//! Certificate policies (RFC 5280, section 6.1). Kafka asks for no particular policy, but a certificate may require that one is valid
//! for the whole path. For that, the deepest level of the RFC's policy tree is enough.

use std::collections::BTreeSet;

use x509_parser::{certificate::X509Certificate, extensions::ParsedExtension};

use super::chain::is_self_issued;

/// The encoding of 2.5.29.32.0.
const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0x00];

/// Whether a path, which starts at the peer and excludes the anchor, satisfies its policy constraints.
pub(super) fn are_satisfied(path: &[&X509Certificate<'_>]) -> bool {
    let mut valid = BTreeSet::from([ANY_POLICY]);
    // The number of certificates until each restriction applies.
    let mut explicit_policy = u32::MAX;
    let mut policy_mapping = u32::MAX;
    let mut inhibit_any_policy = u32::MAX;
    for (position, certificate) in path.iter().enumerate().rev() {
        let is_counted = position == 0 || !is_self_issued(certificate);
        let allows_any = inhibit_any_policy > 0 || !is_counted;
        let allows_mapping = policy_mapping > 0;
        for counter in [&mut explicit_policy, &mut policy_mapping, &mut inhibit_any_policy] {
            *counter = counter.saturating_sub(is_counted.into());
        }
        let mut asserted = BTreeSet::new();
        let mut mappings = Vec::new();
        for extension in certificate.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::CertificatePolicies(policies) => {
                    asserted.extend(policies.iter().map(|policy| policy.policy_id.as_bytes()));
                }
                ParsedExtension::PolicyMappings(list) if position > 0 => {
                    for mapping in &list.mappings {
                        mappings
                            .push([mapping.issuer_domain_policy.as_bytes(), mapping.subject_domain_policy.as_bytes()]);
                    }
                }
                ParsedExtension::PolicyConstraints(constraints) => {
                    explicit_policy = explicit_policy.min(constraints.require_explicit_policy.unwrap_or(u32::MAX));
                    policy_mapping = policy_mapping.min(constraints.inhibit_policy_mapping.unwrap_or(u32::MAX));
                }
                ParsedExtension::InhibitAnyPolicy(inhibit) => {
                    inhibit_any_policy = inhibit_any_policy.min(inhibit.skip_certs)
                }
                _ => {}
            }
        }
        if mappings.as_flattened().contains(&ANY_POLICY) {
            return false;
        }
        let inherits_all = asserted.remove(ANY_POLICY) && allows_any;
        asserted.retain(|policy| covers(&valid, policy));
        if inherits_all {
            asserted.append(&mut valid);
        }
        let replaced = mappings.iter().map(|[from, _]| *from).collect();
        valid = &asserted - &replaced;
        valid.extend(mappings.iter().filter(|[from, _]| allows_mapping && covers(&asserted, from)).map(|[_, to]| *to));
    }
    explicit_policy > 0 || !valid.is_empty()
}

fn covers(policies: &BTreeSet<&[u8]>, policy: &[u8]) -> bool {
    policies.contains(policy) || policies.contains(ANY_POLICY)
}
