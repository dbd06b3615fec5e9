//! What stands for `system` in a build without the feature `kerberos`.

use super::{ABSENT, Context, Identity};
use crate::sasl::SaslError;

/// There is no library to tell anything.
pub fn prepare_process(_jvm_options: &str, _default: Option<&Identity>) {}

pub(super) fn default_realm() -> Option<String> {
    None
}

pub(super) fn log_in(_identity: &Identity) -> Result<(), SaslError> {
    Err(SaslError::config(ABSENT))
}

pub(super) fn accept(_principal: &str, _keytab: &str) -> Result<Box<dyn Context>, SaslError> {
    Err(SaslError::config(ABSENT))
}

pub(super) fn initiate(
    _identity: &Identity,
    _service: &str,
    _host: &str,
) -> Result<(Box<dyn Context>, Vec<u8>), SaslError> {
    Err(SaslError::config(ABSENT))
}
