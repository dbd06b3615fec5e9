//! The types that describe an ACL, with Kafka's codes and names. The request handlers, the authorizer and the tools all use these.

pub use ipnet::IpNet;

use kedge_protocol::json::constant_name;

macro_rules! words {
    ($(#[$about:meta])* $name:ident { $($(#[$what:meta])* $word:ident = $code:literal,)* }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i8)]
        pub enum $name { $($(#[$what])* $word = $code,)* }

        impl $name {
            /// All of them, by code.
            pub const ALL: &'static [$name] = &[$($name::$word),*];

            /// The number it has in requests and records.
            pub fn code(self) -> i8 {
                self as i8
            }

            /// What a code stands for; nothing if this version does not know it.
            pub fn from_code(code: i8) -> Option<$name> {
                $name::ALL.iter().copied().find(|word| word.code() == code)
            }

            /// As ZooKeeper's ACLs and Kafka's tools write it: `DescribeConfigs`.
            pub fn name(self) -> &'static str {
                match self { $($name::$word => stringify!($word),)* }
            }

            /// As Kafka's tools print it: `DESCRIBE_CONFIGS`.
            pub fn constant_name(self) -> String {
                constant_name(self.name())
            }
        }
    };
}

words! {
    /// AclOperation.
    Operation {
        /// Every operation of the resource. Only an ACL can name it, and no request needs it.
        All = 2,
        /// Fetch, group membership.
        Read = 3,
        /// Produce.
        Write = 4,
        /// Create topics.
        Create = 5,
        /// Delete topics and groups.
        Delete = 6,
        /// Partitions, elections, cluster changes.
        Alter = 7,
        /// Metadata, offsets, groups.
        Describe = 8,
        /// Node-to-node requests.
        ClusterAction = 9,
        /// Read configs.
        DescribeConfigs = 10,
        /// Change configs.
        AlterConfigs = 11,
        /// Idempotent produce.
        IdempotentWrite = 12,
        /// Delegation tokens for another user.
        CreateTokens = 13,
        /// Another user's delegation tokens.
        DescribeTokens = 14,
        /// Transactions with an external coordinator, which no release of Kafka has yet. Kafka 4 stores ACLs for it.
        TwoPhaseCommit = 15,
    }
}

words! {
    /// ResourceType.
    ResourceType {
        /// A topic.
        Topic = 2,
        /// A consumer group.
        Group = 3,
        /// The cluster; its one name is [`CLUSTER_NAME`].
        Cluster = 4,
        /// A transactional id.
        TransactionalId = 5,
        /// A delegation token, by token id.
        DelegationToken = 6,
        /// A user, by principal.
        User = 7,
    }
}

words! {
    /// PatternType of what is stored. Filters have two more.
    PatternType {
        /// The name, or every name: [`WILDCARD`].
        Literal = 3,
        /// Every name that begins so.
        Prefixed = 4,
    }
}

words! {
    /// AclPermissionType.
    Permission {
        /// Refuses, whatever else allows it.
        Deny = 2,
        /// Allows.
        Allow = 3,
    }
}

/// The cluster's name as a resource.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The addresses that the host of an ACL names in CIDR notation, such as `10.0.0.0/8`. Like Kafka, it reads `010` as ten.
pub fn host_range(host: &str) -> Option<IpNet> {
    let (address, prefix) = host.split_once('/')?;
    let octets: Option<Vec<u8>> = address.split('.').map(|octet| octet.parse().ok()).collect();
    let address = match octets.as_deref() {
        Some(&[a, b, c, d]) => [a, b, c, d].into(),
        _ => address.parse().ok()?,
    };
    IpNet::new(address, prefix.parse().ok()?).ok()
}

/// Any name, any host, any user.
pub const WILDCARD: &str = "*";

/// What Kafka 4 adds to the [operations](ResourceType::operations) of a group.
pub const GROUP_CONFIG_OPERATIONS: [Operation; 2] = [Operation::DescribeConfigs, Operation::AlterConfigs];

impl ResourceType {
    /// The operations that there are for it (Kafka's `AclEntry.supportedOperations`).
    pub fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            ResourceType::Topic => &[Read, Write, Create, Describe, Delete, Alter, DescribeConfigs, AlterConfigs],
            ResourceType::Group => &[Read, Describe, Delete],
            ResourceType::Cluster => {
                &[Create, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, Alter, Describe]
            }
            ResourceType::TransactionalId => &[Describe, Write],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_the_names_that_kafka_prints() {
        assert_eq!(Operation::DescribeConfigs.constant_name(), "DESCRIBE_CONFIGS");
        assert_eq!(ResourceType::TransactionalId.constant_name(), "TRANSACTIONAL_ID");
        assert_eq!(PatternType::from_code(4), Some(PatternType::Prefixed));
        assert_eq!(Permission::from_code(0), None);
    }
}
