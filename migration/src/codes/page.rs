//! The manual's page of the codes. Pure.

use super::{Row, TABLE};

/// The headings of the page, for KM1xx to KM9xx.
const SECTIONS: [&str; 9] = [
    "Metadata in ZooKeeper",
    "Brokers",
    "The KRaft quorum",
    "Pending operations, security and settings",
    "During the migration",
    "Rollback, finalization and undo",
    "Rejected requests",
    "Handover to Apache Kafka 4",
    "Conversions and upgrades",
];

const PAGE_HEAD: &str = "\
# Migration problem codes (KM codes)

<!-- Generated from migration/src/codes.rs. Do not edit. -->

The `kedge migrate` commands and the server log identify each migration problem by a code. A **blocking** problem stops the
migration, or makes Kedge refuse the command. A **warning** does not. The [runbook](runbook.md) describes the migration itself.
The KM8xx codes come from `kedge handover` ([apache-4.md](apache-4.md)), and the KM9xx codes from `kedge migrate offline`
([offline.md](offline.md)). Every command that converts a properties file can report KM930 to KM933.
`kedge migrate config` and `kedge handover check` can also report KM935. KM940 to KM942 concern an
[upgrade of the brokers](apache-brokers.md#older-brokers).

To look up a code in a terminal, run `kedge explain KM102`. Numbers that are missing below are not in use.
";

/// `docs/km-codes.md`.
pub fn markdown() -> String {
    let mut page = String::from(PAGE_HEAD);
    for rows in TABLE.chunk_by(|a, b| a.code.0 / 100 == b.code.0 / 100) {
        let hundred = usize::from(rows[0].code.0 / 100);
        page.push_str(&format!("\n## KM{hundred}xx: {}\n\n", SECTIONS[hundred - 1]));
        page.push_str("| Code | Severity | Problem | Cause | Fix |\n|---|---|---|---|---|\n");
        for Row { code, severity, title, cause, fix } in rows {
            page.push_str(&format!("| {code} | {severity} | {title} | {cause} | {fix} |\n"));
        }
    }
    page
}
