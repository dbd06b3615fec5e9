//! Encodes the passwords in brokers' dynamic configs as Kafka stores them in ZooKeeper, and decodes them for the
//! reader.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_security::password_encoder::{PasswordEncoder, is_encoded, is_password};

use crate::{
    follow::{Changes, Follow},
    zk::{CreateKind, MultiError, Op, OpResult, Read, ReadResult, Stat, Zk, ZkConnector, ZkError, ZkEvents},
    znodes,
};

/// Sessions of a connector that keep passwords encoded with a node's secret.
#[derive(Clone, Debug)]
pub struct Sealed<C> {
    /// The connector.
    pub connector: C,
    /// The node's secret.
    pub encoder: Arc<PasswordEncoder>,
}

#[async_trait]
impl<C: ZkConnector> ZkConnector for Sealed<C> {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let (zk, events) = self.connector.connect().await?;
        Ok((Arc::new(SealedSession { zk, encoder: self.encoder.clone() }), events))
    }
}

#[async_trait]
impl<C: Follow> Follow for Sealed<C> {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        self.connector.follow().await
    }
}

struct SealedSession {
    zk: Arc<dyn Zk>,
    encoder: Arc<PasswordEncoder>,
}

/// Kafka encodes what is set for one broker, and refuses passwords for all.
fn may_hold_passwords(path: &str) -> bool {
    let name = path.strip_prefix(znodes::BROKER_CONFIGS).and_then(|rest| rest.strip_prefix('/'));
    name.is_some_and(|name| name != znodes::DEFAULT_ENTITY)
}

impl SealedSession {
    /// A value that cannot be decoded stays encoded, which is how the reader recognizes it.
    fn open(&self, path: &str, data: Vec<u8>) -> Vec<u8> {
        let Some(mut config) = config_at(path, &data, |_, value| is_encoded(value)) else { return data };
        for (key, value) in config.iter_mut().filter(|(_, value)| is_encoded(value)) {
            match self.encoder.decode(value) {
                Ok(password) => *value = password.reveal().to_owned(),
                Err(problem) => {
                    tracing::warn!(path, key, %problem, "cannot decode a password in a dynamic broker config")
                }
            }
        }
        znodes::encode_config(&config)
    }

    fn seal(&self, path: &str, data: Vec<u8>) -> Result<Vec<u8>, ZkError> {
        let is_plain = |key: &str, value: &str| is_password(key) && !is_encoded(value);
        let Some(mut config) = config_at(path, &data, is_plain) else { return Ok(data) };
        for (key, value) in config.iter_mut().filter(|(key, value)| is_plain(key, value)) {
            *value =
                self.encoder.encode(value).map_err(|problem| ZkError::Refused(format!("{path}, {key}: {problem}")))?;
        }
        Ok(znodes::encode_config(&config))
    }
}

/// A broker's config, if any of it is as asked.
fn config_at(
    path: &str,
    data: &[u8],
    is_wanted: impl Fn(&str, &str) -> bool,
) -> Option<std::collections::BTreeMap<String, String>> {
    let config = may_hold_passwords(path).then(|| znodes::decode_config(data).ok()).flatten()?;
    config.iter().any(|(key, value)| is_wanted(key, value)).then_some(config)
}

#[async_trait]
impl Zk for SealedSession {
    fn session_id(&self) -> i64 {
        self.zk.session_id()
    }

    fn creates_in_multi(&self) -> bool {
        self.zk.creates_in_multi()
    }

    async fn connected(&self) -> Result<(), ZkError> {
        self.zk.connected().await
    }

    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError> {
        let (data, stat) = self.zk.get(path, watch).await?;
        Ok((self.open(path, data), stat))
    }

    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError> {
        self.zk.exists(path, watch).await
    }

    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError> {
        self.zk.children(path, watch).await
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
        let mut found = self.zk.read_many(reads).await?;
        for (read, found) in reads.iter().zip(&mut found) {
            if let (Read::Data(path), Some(ReadResult::Data(data, _))) = (read, found) {
                *data = self.open(path, std::mem::take(data));
            }
        }
        Ok(found)
    }

    async fn multi(&self, mut ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
        for op in &mut ops {
            if let Op::Create { path, data, .. } | Op::SetData { path, data, .. } = op {
                *data = self.seal(path, std::mem::take(data))?;
            }
        }
        self.zk.multi(ops).await
    }

    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError> {
        self.zk.create(path, &self.seal(path, data.to_vec())?, kind).await
    }

    async fn sync(&self) -> Result<(), ZkError> {
        self.zk.sync().await
    }

    async fn close(&self) {
        self.zk.close().await;
    }
}

#[cfg(test)]
mod tests {
    use kedge_security::{Secret, password_encoder::PasswordEncoderConfig};

    use super::*;
    use crate::model_client::ModelCluster;

    const PATH: &str = "/config/brokers/1";

    async fn session(cluster: &ModelCluster, secret: Option<&str>) -> Arc<dyn Zk> {
        let config = PasswordEncoderConfig { secret: secret.map(Secret::new), iterations: 2, ..Default::default() };
        let encoder = Arc::new(PasswordEncoder::new(config));
        Sealed { connector: cluster.connector(1), encoder }.connect().await.expect("a session").0
    }

    #[tokio::test]
    async fn passwords_are_encoded_in_zookeeper_and_plain_for_the_reader() {
        let cluster = ModelCluster::new(true);
        cluster.outside_write(&znodes::TOP_LEVEL.map(|path| Op::create(path, Vec::new()))).expect("an empty tree");
        let plain = br#"{"version":1,"config":{"listener.name.a.ssl.key.password":"tiger","log.cleaner.threads":"2"}}"#;
        let plain = znodes::encode_config(&znodes::decode_config(plain).expect("a config"));
        let ours = session(&cluster, Some("s")).await;
        ours.multi(vec![Op::create(PATH, plain.clone())]).await.expect("created");
        let kept = cluster.tree().known().get(PATH).expect("there").data.clone();
        let kept = String::from_utf8(kept).expect("text");
        assert!(
            !kept.contains("tiger") && kept.contains("encryptedPassword:") && kept.contains(r#"threads":"2""#),
            "{kept}"
        );
        assert_eq!(ours.get(PATH, false).await.expect("there").0, plain);
        // Whoever has another secret, or none, sees that it is encoded, and writes no password in the clear.
        for other in [Some("t"), None] {
            let other = session(&cluster, other).await;
            let read = other.get(PATH, false).await.expect("there").0;
            assert!(String::from_utf8(read).expect("text").contains("encryptedPassword:"));
        }
        let without = session(&cluster, None).await;
        let refused = without.multi(vec![Op::set(PATH, plain, None)]).await.expect_err("no secret");
        assert!(refused.to_string().contains("password.encoder.secret is not set"), "{refused}");
    }
}
