//! `TransactionLogKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `TransactionLogKey` of `TransactionLogKey`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TransactionLogKey {
    /// TransactionalId: `string 0`.
    pub transactional_id: String,
}
impl Body for TransactionLogKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "TransactionLogKey.TransactionalId", &self.transactional_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TransactionLogKey");
        let this = TransactionLogKey { transactional_id: input.string(false, "TransactionalId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TransactionLogKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.transactional_id = sample::string(random);
        this
    }
}
impl Message for TransactionLogKey {
    const NAME: &'static str = "TransactionLogKey";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
