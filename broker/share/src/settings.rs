//! A share group's settings: its own configs, or else the broker's. Pure.

use kedge_config::KafkaConfig;
use kedge_config_schema::group_configs::{self as keys, OffsetReset};
use kedge_metadata_state::{Image, image::ConfigResourceType};
use kedge_share_partition::Limits;

/// What a partition's leader needs of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    /// Those that the rules of a share partition take.
    pub limits: Limits,
    pub(crate) read_committed: bool,
    pub(crate) offset_reset: OffsetReset,
    pub(crate) dead_letter_topic: Option<String>,
    pub(crate) copies_dead_letters: bool,
}

impl GroupSettings {
    /// The controller has validated the group's configs.
    pub(crate) fn of(config: &KafkaConfig, image: &Image, group_id: &str) -> GroupSettings {
        let configs = image.configs.get(ConfigResourceType::Group, group_id);
        let text = |name: &str| Some(configs?.get(name)?.trim());
        let number = |name: &str, default: i32| text(name).and_then(|it| it.parse().ok()).unwrap_or(default);
        let is = |name: &str, value: &str| text(name).is_some_and(|it| it.eq_ignore_ascii_case(value));
        let dead_letter_topic =
            text(keys::DEAD_LETTER_TOPIC).filter(|name| !name.is_empty() && image.features.has_dead_letter_queues());
        let delivery_count_max = number(keys::DELIVERY_COUNT_LIMIT, config.group_share_delivery_count_limit);
        GroupSettings {
            limits: Limits {
                lock_duration_ms: number(keys::LOCK_DURATION, config.group_share_record_lock_duration_ms),
                delivery_count_max: i16::try_from(delivery_count_max).unwrap_or(i16::MAX - 1),
                record_locks_max: number(keys::RECORD_LOCKS, config.group_share_partition_max_record_locks),
                may_renew: !is(keys::RENEW_ENABLE, "false"),
                has_dead_letter_queue: dead_letter_topic.is_some(),
            },
            read_committed: is(keys::ISOLATION_LEVEL, "read_committed"),
            offset_reset: text(keys::OFFSET_RESET).and_then(OffsetReset::parse).unwrap_or(OffsetReset::Latest),
            dead_letter_topic: dead_letter_topic.map(str::to_owned),
            copies_dead_letters: is(keys::DEAD_LETTER_COPY, "true"),
        }
    }
}
