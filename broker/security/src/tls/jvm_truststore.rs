//! The truststore that `javax.net.ssl.trustStore` names. Kafka's Java client uses it if its own properties have none.

use std::path::Path;

use super::stores::trust_store;
use crate::{ListenerKeys, Secret, sasl::jaas::jvm_property};

const LOCATION: &str = "javax.net.ssl.trustStore";
const PASSWORD: &str = "javax.net.ssl.trustStorePassword";
const TYPE: &str = "javax.net.ssl.trustStoreType";

/// Why the JVM's truststore cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{property} in KAFKA_OPTS: {problem}")]
pub struct JvmTruststoreError {
    property: &'static str,
    problem: String,
}

/// A client's keys, with the JVM's truststore if they have none of their own. As in Java, a file that does not exist is skipped.
pub fn with_jvm_truststore(keys: &ListenerKeys, jvm_options: &str) -> Result<ListenerKeys, JvmTruststoreError> {
    let property = |name| jvm_property(jvm_options, name).filter(|value| !value.is_empty());
    let is_set = |key| keys.get(key).is_some_and(|value| !value.is_empty());
    let has_own = is_set("ssl.truststore.location") || is_set("ssl.truststore.certificates");
    let Some(location) = property(LOCATION).filter(|_| !has_own) else { return Ok(keys.clone()) };
    // Java reads JKS and PKCS12 whichever of the two is named. The other types belong to providers, such as PKCS11.
    let is_file_format = |name: &String| ["JKS", "PKCS12"].iter().any(|known| name.eq_ignore_ascii_case(known));
    if let Some(other) = property(TYPE).filter(|name| !is_file_format(name)) {
        let problem = format!("{other} is not supported; set ssl.truststore.location instead");
        return Err(JvmTruststoreError { property: TYPE, problem });
    }
    if !Path::new(&location).is_file() {
        return Ok(keys.clone());
    }
    let store =
        [("ssl.truststore.location", location), ("ssl.truststore.password", property(PASSWORD).unwrap_or_default())];
    let keys = keys.changed(store.map(|(key, value)| (key.to_owned(), Secret::new(value))));
    match trust_store(&keys) {
        Ok(_) => Ok(keys),
        Err(error) => {
            let property = if error.key == "ssl.truststore.password" { PASSWORD } else { LOCATION };
            Err(JvmTruststoreError { property, problem: error.problem })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::for_test::keys, *};

    const DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stores");

    /// How many certificates are trusted. None stands for those of the operating system.
    fn trusted(own: &str, options: &str) -> Result<Option<usize>, String> {
        let keys = with_jvm_truststore(&keys(&own.replace("DIR", DIR)), &options.replace("DIR", DIR))
            .map_err(|error| error.to_string())?;
        Ok(trust_store(&keys).unwrap().map(|certificates| certificates.len()))
    }

    #[test]
    fn the_store_of_the_jvm_is_used_as_in_java() {
        let store = "-Djavax.net.ssl.trustStore=DIR/trust.p12";
        assert_eq!(trusted("", &format!("{store} -D{PASSWORD}=tiger12 -D{TYPE}=pkcs12")), Ok(Some(1)));
        assert_eq!(trusted("ssl.truststore.password=other", "-Djavax.net.ssl.trustStore=DIR/trust.jks"), Ok(Some(1)));
        assert_eq!(trusted("ssl.truststore.location=DIR/a.crt", store), Ok(Some(1)), "its own store wins");
        assert_eq!(trusted("", "-Djavax.net.ssl.trustStore=DIR/missing"), Ok(None));
        let error = trusted("", &format!("{store} -D{PASSWORD}=puma")).unwrap_err();
        assert!(error.starts_with(PASSWORD) && !error.contains("puma"), "{error}");
        assert!(trusted("", &format!("{store} -D{TYPE}=PKCS11")).unwrap_err().starts_with(TYPE));
    }
}
