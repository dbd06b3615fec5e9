//! What users and client IDs take of their quotas.

use kedge_net::quotas::{Kind, Quotas};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Page, families::*};

/// The characters that Kafka's `Sanitizer` encodes in the name of a user.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// Adds the rate and the throttle time of each client that was charged lately.
pub fn collect_quotas(quotas: &Quotas, page: &mut Page) {
    for (kind, table_name, rate, throttle_time) in [
        (Kind::Produce, "produce_quota", &PRODUCE_BYTE_RATE, &PRODUCE_THROTTLE_TIME),
        (Kind::Fetch, "fetch_quota", &FETCH_BYTE_RATE, &FETCH_THROTTLE_TIME),
        (Kind::Request, "request_quota", &REQUEST_TIME_RATE, &REQUEST_THROTTLE_TIME),
    ] {
        let table = quotas.usage(kind);
        page.count(&DROPPED_MEASUREMENTS, &[table_name], table.dropped());
        for entry in page.read(table) {
            let ([user, client_id], usage) = &*entry;
            let user = utf8_percent_encode(user, ENCODED).to_string();
            let row = [(rate, page.read(&usage.amount).rate), (throttle_time, page.read(&usage.throttle_time).average)];
            page.put_row(&[&user, client_id], row);
        }
    }
}
