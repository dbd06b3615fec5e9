//! Which limit holds for whom, and who shares it.

use std::{
    collections::{BTreeSet, HashMap},
    net::IpAddr,
};

use kedge_metadata_state::image::SecurityImage;

/// What is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// Bytes of produce requests a second.
    Produce = 0,
    /// Bytes of fetch responses a second.
    Fetch = 1,
    /// Percent of one thread's time.
    Request = 2,
    /// Partitions created and deleted a second.
    Mutation = 3,
}

const KEYS: [&str; 4] = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];
const CONNECTIONS: &str = "connection_creation_rate";

/// Who asks: a principal's name and a client id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Client<'a> {
    /// The principal's name, without its type.
    pub user: &'a str,
    /// Whatever the client calls itself.
    pub client_id: &'a str,
}

/// The limits of one user's clients, of all users' clients, or of clients whoever the user is.
#[derive(Debug, Default)]
struct Clients {
    /// Of them together; each other limit is for each client id by itself.
    together: Option<f64>,
    by_id: HashMap<String, f64>,
    default: Option<f64>,
}

impl Clients {
    fn of(&self, client_id: &str) -> Option<f64> {
        self.by_id.get(client_id).copied().or(self.default)
    }
}

#[derive(Debug, Default)]
struct OfKind {
    by_user: HashMap<String, Clients>,
    default_user: Clients,
    any_user: Clients,
    /// For each form of entity that has a limit: whether it names a user, and whether it names a client ID.
    entity_forms: BTreeSet<(bool, bool)>,
}

/// All limits of a cluster.
#[derive(Debug, Default)]
pub struct Limits {
    of_kinds: [OfKind; 4],
    by_address: HashMap<IpAddr, f64>,
    default_address: Option<f64>,
}

impl Limits {
    /// The limits that an image has. `resolve` finds the addresses of a host that goes by a name. What is not above 0 never held in Kafka
    /// either: the rest that it asks for is endless, and wraps.
    pub fn new(image: &SecurityImage, mut resolve: impl FnMut(&str) -> Vec<IpAddr>) -> Limits {
        let mut limits = Limits::default();
        for ((entity, key), quota) in image.client_quotas.iter().filter(|(_, quota)| quota.value > 0.0) {
            let part = |wanted: &str| entity.iter().find(|(part, _)| part == wanted).map(|(_, name)| name.as_deref());
            if let (Some(address), CONNECTIONS) = (part("ip"), key.as_str()) {
                match address {
                    Some(host) => limits.by_address.extend(resolve(host).into_iter().map(|ip| (ip, quota.value))),
                    None => limits.default_address = Some(quota.value),
                }
                continue;
            }
            let Some(kind) = KEYS.iter().position(|known| known == key) else { continue };
            let of_kind = &mut limits.of_kinds[kind];
            of_kind.entity_forms.insert((part("user").is_some(), part("client-id").is_some()));
            let clients = match part("user") {
                Some(Some(user)) => of_kind.by_user.entry(user.to_owned()).or_default(),
                Some(None) => &mut of_kind.default_user,
                None => &mut of_kind.any_user,
            };
            match part("client-id") {
                Some(Some(client_id)) => drop(clients.by_id.insert(client_id.to_owned(), quota.value)),
                Some(None) => clients.default = Some(quota.value),
                None => clients.together = Some(quota.value),
            }
        }
        limits
    }

    /// The limit that holds for a client, and the one whose budget it is: an empty part is shared by all.
    pub fn find<'a>(&self, kind: Kind, client: Client<'a>) -> Option<(f64, Client<'a>)> {
        let OfKind { by_user, default_user, any_user, .. } = &self.of_kinds[kind as usize];
        let of_user = [by_user.get(client.user), Some(default_user)].into_iter().flatten().find_map(|clients| {
            let alone = clients.of(client.client_id).map(|limit| (limit, client));
            alone.or_else(|| Some((clients.together?, Client { client_id: "", ..client })))
        });
        of_user.or_else(|| Some((any_user.of(client.client_id)?, Client { user: "", ..client })))
    }

    /// The labels under which Kafka measures a client that has no limit. None if no client has a limit of this kind.
    pub(super) fn labels_without_limit<'a>(&self, kind: Kind, client: Client<'a>) -> Option<Client<'a>> {
        let forms = &self.of_kinds[kind as usize].entity_forms;
        Some(match (forms.first()?, forms.len()) {
            ((true, true), 1) => client,
            ((true, false), 1) => Client { client_id: "", ..client },
            _ => Client { user: "", ..client },
        })
    }

    /// Connections a second that an address may make.
    pub fn connections_from(&self, address: IpAddr) -> Option<f64> {
        self.by_address.get(&address).copied().or(self.default_address)
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        image::security::{ClientQuotaKey, client_quota_key},
        records::{ClientQuotaRecord, client_quota_record::EntityData},
    };

    use super::*;

    fn image(quotas: impl IntoIterator<Item = (ClientQuotaKey, ClientQuotaRecord)>) -> SecurityImage {
        SecurityImage { client_quotas: quotas.into_iter().collect(), ..Default::default() }
    }

    type Parts<'a> = &'a [(&'a str, Option<&'a str>)];

    fn quota(entity: Parts<'_>, key: &str, value: f64) -> (ClientQuotaKey, ClientQuotaRecord) {
        let part = |(part, name): &(&str, Option<&str>)| EntityData {
            entity_type: (*part).to_owned(),
            entity_name: name.map(str::to_owned),
        };
        let entity = entity.iter().map(part).collect();
        let record = ClientQuotaRecord { entity, key: key.to_owned(), value, remove: false };
        (client_quota_key(&record), record)
    }

    /// Eight levels; take the highest away, and the next one holds.
    #[test]
    fn the_first_of_eight_levels_holds() {
        let (ann, c) = (Some("ann"), Some("c"));
        let levels: [(Parts<'_>, (&str, &str)); 8] = [
            (&[("user", ann), ("client-id", c)], ("ann", "c")),
            (&[("user", ann), ("client-id", None)], ("ann", "c")),
            (&[("user", ann)], ("ann", "")),
            (&[("user", None), ("client-id", c)], ("ann", "c")),
            (&[("user", None), ("client-id", None)], ("ann", "c")),
            (&[("user", None)], ("ann", "")),
            (&[("client-id", c)], ("", "c")),
            (&[("client-id", None)], ("", "c")),
        ];
        let client = Client { user: "ann", client_id: "c" };
        for first in 0..=levels.len() {
            let present = levels.iter().enumerate().skip(first);
            let quotas = present.map(|(level, (entity, _))| quota(entity, "producer_byte_rate", 1.0 + level as f64));
            let limits = Limits::new(&image(quotas), |_| Vec::new());
            let expected =
                levels.get(first).map(|(_, (user, client_id))| (1.0 + first as f64, Client { user, client_id }));
            assert_eq!(limits.find(Kind::Produce, client), expected, "level {first}");
            assert_eq!(limits.find(Kind::Fetch, client), None, "another kind has its own");
        }
    }

    #[test]
    fn addresses_go_by_number_or_name() {
        let quotas = [
            quota(&[("ip", Some("10.0.0.1"))], CONNECTIONS, 1.0),
            quota(&[("ip", Some("host"))], CONNECTIONS, 2.0),
            quota(&[("ip", None)], CONNECTIONS, 3.0),
            quota(&[("user", None)], "producer_byte_rate", 0.0),
        ];
        let resolve = |host: &str| vec![host.parse().unwrap_or_else(|_| IpAddr::from([10, 0, 0, 2]))];
        let limits = Limits::new(&image(quotas), resolve);
        let of = |last| limits.connections_from(IpAddr::from([10, 0, 0, last]));
        assert_eq!([of(1), of(2), of(3)], [Some(1.0), Some(2.0), Some(3.0)]);
        assert_eq!(limits.find(Kind::Produce, Client { user: "a", client_id: "" }), None, "0 is no limit");
    }
}
