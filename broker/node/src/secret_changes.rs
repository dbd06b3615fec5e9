//! Notes where a broker's secrets have last changed, so that a recovery can tell which sources have the current ones.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use async_trait::async_trait;
use kedge_api::handlers::describe_configs::is_secret;
use kedge_cluster::metadata_source::{MetadataSource, SourceEvent};
use kedge_recovery::secrets::changes_secret;
use kedge_replica::SourceStamp;

/// The end offset of the last event that may have changed a secret.
#[derive(Clone, Debug, Default)]
pub(crate) struct SecretChanges(Arc<AtomicI64>);

impl SecretChanges {
    /// The same source, which notes each change before it passes the change on.
    pub(crate) fn watch(&self, source: Box<dyn MetadataSource>) -> Box<dyn MetadataSource> {
        Box::new(WatchedSource { source, changes: self.clone() })
    }

    /// It covers every image that was loaded before this call.
    pub(crate) fn unchanged_since_offset(&self) -> i64 {
        self.0.load(Ordering::SeqCst)
    }

    fn note(&self, event: &SourceEvent) {
        let stamp = match event {
            // An image does not show what has happened before it.
            SourceEvent::Image { stamp, .. } => stamp,
            SourceEvent::Records { stamp, records } if records.iter().any(|it| changes_secret(it, is_secret)) => stamp,
            _ => return,
        };
        self.0.store(stamp.metadata_offset + 1, Ordering::SeqCst);
    }
}

struct WatchedSource {
    source: Box<dyn MetadataSource>,
    changes: SecretChanges,
}

#[async_trait]
impl MetadataSource for WatchedSource {
    async fn next(&mut self) -> SourceEvent {
        let event = self.source.next().await;
        self.changes.note(&event);
        event
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        self.source.stop().await
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Authority, Dialect, Image, MetadataVersion,
        image::ConfigResourceType::{self, Broker, Topic},
        records::{ConfigRecord, MetadataRecord},
    };

    use super::*;

    #[test]
    fn an_image_or_a_changed_secret_moves_the_offset() {
        let stamp = |metadata_offset| SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset };
        let deletion = |offset, resource_type: ConfigResourceType, name: &str| {
            let (resource_type, name) = (resource_type as i8, name.to_owned());
            let record = ConfigRecord { resource_type, resource_name: "1".to_owned(), name, value: None };
            SourceEvent::Records { stamp: stamp(offset), records: vec![MetadataRecord::Config(record).into()] }
        };
        let image = Arc::new(Image::empty(Dialect::kraft(MetadataVersion::LATEST)));
        let changes = SecretChanges::default();
        for (event, expected) in [
            (SourceEvent::Image { stamp: stamp(9), image }, 10),
            (deletion(19, Topic, "retention.ms"), 10),
            (deletion(29, Broker, "listener.name.clients.ssl.keystore.password"), 30),
            (SourceEvent::CaughtUp { stamp: stamp(39) }, 30),
        ] {
            changes.note(&event);
            assert_eq!(changes.unchanged_since_offset(), expected, "{event:?}");
        }
    }
}
