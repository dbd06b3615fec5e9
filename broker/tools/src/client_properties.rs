//! Reads a client's properties from a file and from flags.

use std::path::Path;

use kedge_client::key_values::KeyValues;
use kedge_config::client_keys;
use kedge_net::connector::SharedConnector;

use crate::{ToolError, connector_with, read_properties};

/// The file, if one is given, with `KEY=VALUE` flags taking precedence. A flag without `=` has an empty value.
pub(crate) fn read(file: Option<&Path>, flags: &[String]) -> Result<KeyValues, ToolError> {
    let properties = file.map(read_properties).transpose()?;
    let mut values: KeyValues = properties.iter().flat_map(|properties| properties.iter()).collect();
    values.extend(flags.iter().map(|flag| flag.split_once('=').unwrap_or((flag, ""))));
    Ok(values)
}

/// Connects to nodes with the security settings of these properties.
pub(crate) fn connector(values: &KeyValues) -> Result<SharedConnector, ToolError> {
    connector_with(&client_keys(values.pairs()).map_err(ToolError::new)?, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_go_over_the_file_and_a_value_may_hold_equals_signs() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("client.properties");
        // As an editor on Windows saves it.
        std::fs::write(&file, "\u{feff}acks=all\r\nlinger.ms = 5\r\n").unwrap();
        let flags = ["acks=1", "key.separator==", "null.literal"].map(str::to_owned);
        let values = read(Some(&file), &flags).unwrap();
        let seen = ["acks", "linger.ms", "key.separator", "null.literal", "x"].map(|key| values.get(key));
        assert_eq!(seen, [Some("1"), Some("5"), Some("="), Some(""), None]);
        assert_eq!(values.number::<u32>("linger.ms").unwrap(), Some(5));
        assert!(values.number::<u32>("key.separator").is_err());
    }

    #[test]
    fn what_secures_a_client_is_refused_by_name() {
        for (flags, problem) in [
            (&["security.protocol=TLS"][..], "security.protocol: \"TLS\" is not one of PLAINTEXT"),
            (&["security.protocol=SSL", "ssl.truststore.location=/none"], "ssl.truststore.location: /none: "),
        ] {
            let flags: Vec<String> = flags.iter().map(ToString::to_string).collect();
            let told = connector(&read(None, &flags).unwrap()).unwrap_err().to_string();
            assert!(told.starts_with(problem), "{told}");
        }
    }
}
