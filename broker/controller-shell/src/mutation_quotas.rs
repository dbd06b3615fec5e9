//! `controller_mutation_rate`: how many partitions a client may create and delete in a second (KIP-599). Whoever has not overdrawn may
//! overdraw once; then its topics are refused, or, in versions that do not know that error, made while it rests.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use kedge_controller::{ApiError, Context, Decision, DecisionUnit, Subject};
use kedge_metadata_state::{ErrorCode, Record, TopicId, image::SecurityImage, records::MetadataRecord};
use kedge_net::quotas::{Client, Kind, Limits, TokenBucket, Windows};

/// Buckets that are kept before the first look for full ones.
const BUCKETS_MIN: usize = 1024;

/// What clients have left. It dies with the term: nobody starts overdrawn.
#[derive(Debug, Default)]
pub struct MutationQuotas {
    limits: Limits,
    /// Where the limits are from.
    image: SecurityImage,
    buckets: HashMap<(String, String), (f64, TokenBucket)>,
}

/// Who changes partitions.
#[derive(Clone, Debug)]
pub(crate) struct Mutator {
    user: String,
    client_id: String,
    /// The version of the request knows THROTTLING_QUOTA_EXCEEDED.
    is_strict: bool,
}

impl Mutator {
    pub(crate) fn new(client: Client<'_>, is_strict: bool) -> Mutator {
        Mutator { user: client.user.to_owned(), client_id: client.client_id.to_owned(), is_strict }
    }

    /// Takes out of a decision what there is no room for: `refuse` is given each result that names a topic, and makes an error of it. Says
    /// for how many milliseconds the client is to rest.
    pub(crate) fn limit<T>(
        &self,
        context: &Context<'_>,
        quotas: &mut MutationQuotas,
        decision: &mut Decision<Vec<T>>,
        topic_of: impl Fn(&T) -> Option<TopicId>,
        refuse: impl Fn(&mut T, ApiError),
    ) -> i32 {
        quotas.follow(&context.image.security);
        let client = Client { user: &self.user, client_id: &self.client_id };
        let Some((limit, payer)) = quotas.limits.find(Kind::Mutation, client) else { return 0 };
        let settings = context.settings;
        let windows = Windows::of(settings.controller_quota_window_num, settings.controller_quota_window_size_seconds);
        let now = context.monotonic_now;
        if quotas.buckets.len() >= BUCKETS_MIN {
            quotas.buckets.retain(|_, (limit, bucket)| !bucket.is_full(windows, *limit, now));
        }
        let key = (payer.user.to_owned(), payer.client_id.to_owned());
        let (known_limit, bucket) = quotas.buckets.entry(key).or_default();
        *known_limit = limit;
        // A strict client that was served does not rest for what it was allowed to overdraw.
        let mut is_to_rest = !self.is_strict;
        let topic_of_unit =
            |unit: &DecisionUnit| if let Subject::Topic(topic_id) = unit.subject { Some(topic_id) } else { None };
        let sizes =
            decision.units.iter().filter_map(|unit| topic_of_unit(unit).map(|id| (id, changed(context, id, unit))));
        let (sizes, mut refused): (BTreeMap<_, _>, _) = (sizes.collect(), BTreeSet::new());
        for result in &mut decision.response {
            let Some((topic_id, size)) = topic_of(result).and_then(|topic_id| sizes.get_key_value(&topic_id)) else {
                continue;
            };
            if self.is_strict && bucket.throttle_ms(windows, limit, now) > 0 {
                is_to_rest = true;
                refused.insert(topic_id);
                let why = "The throttling quota has been exceeded.";
                refuse(result, ApiError::new(ErrorCode::THROTTLING_QUOTA_EXCEEDED, why));
            } else {
                bucket.take(windows, limit, *size as f64, now);
            }
        }
        decision.units.retain(|unit| topic_of_unit(unit).is_none_or(|topic_id| !refused.contains(&topic_id)));
        let throttle_ms = if is_to_rest { bucket.throttle_ms(windows, limit, now) } else { 0 };
        i32::try_from(throttle_ms).unwrap_or(i32::MAX)
    }
}

/// Partitions that a unit makes; one that makes none deletes those that there are.
fn changed(context: &Context<'_>, topic_id: TopicId, unit: &DecisionUnit) -> usize {
    let made = unit.records.iter().filter(|record| matches!(record, Record::Metadata(MetadataRecord::Partition(_))));
    match made.count() {
        0 => context.image.topics.by_id.get(&topic_id).map_or(0, |topic| topic.partitions.len()),
        made => made,
    }
}

impl MutationQuotas {
    fn follow(&mut self, image: &SecurityImage) {
        if !self.image.client_quotas.ptr_eq(&image.client_quotas) {
            // Addresses change no partitions.
            self.limits = Limits::new(image, |_| Vec::new());
            self.image = image.clone();
        }
    }
}
