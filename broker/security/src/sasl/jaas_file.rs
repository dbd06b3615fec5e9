//! Finds the JAAS file, and the system properties that it may refer to, as a JVM does.

use std::{env, path::PathBuf};

use super::jaas::{expand, jvm_property};

const LOGIN_CONFIG: &str = "java.security.auth.login.config";

/// A system property: one of the options, or one that every JVM defines.
pub(super) fn system_property(jvm_options: &str, name: &str) -> Option<String> {
    let text = |path: PathBuf| path.into_os_string().into_string().ok();
    jvm_property(jvm_options, name).or_else(|| match name {
        "user.home" => text(env::home_dir()?),
        "user.dir" => text(env::current_dir().ok()?),
        "user.name" => env::var("USER").or_else(|_| env::var("LOGNAME")).ok(),
        "java.home" => env::var("JAVA_HOME").ok(),
        "java.io.tmpdir" => Some("/tmp".to_owned()),
        "file.separator" => Some("/".to_owned()),
        "path.separator" => Some(":".to_owned()),
        _ => None,
    })
}

/// The path of the JAAS file, if the options name one.
pub(super) fn path(jvm_options: &str) -> Result<Option<String>, String> {
    let Some(value) = jvm_property(jvm_options, LOGIN_CONFIG) else { return Ok(None) };
    // A second `=` tells Java to read no other file.
    let value = expand(value.strip_prefix('=').unwrap_or(&value), &|name| system_property(jvm_options, name));
    let value = value.map_err(|problem| format!("{LOGIN_CONFIG}: {problem}"))?;
    let not_local = || format!("{LOGIN_CONFIG} must be a path or a file: URL without a host");
    let Some((_, url)) = value.split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("file")) else {
        return if value.contains("://") { Err(not_local()) } else { Ok(Some(value)) };
    };
    let path = match url.strip_prefix("//").map(|rest| rest.strip_prefix("localhost").unwrap_or(rest)) {
        Some(path) if !path.starts_with('/') => return Err(not_local()),
        path => path.unwrap_or(url),
    };
    // Java also takes a URL that is not encoded.
    Ok(Some(percent_decoded(path).unwrap_or_else(|| path.to_owned())))
}

fn percent_decoded(text: &str) -> Option<String> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sasl::keys::jaas_sections;

    #[test]
    fn the_file_is_found_and_expanded_as_in_java() {
        let dir = tempfile::tempdir().unwrap();
        let text = r#"Client { Module required keyTab="${user.dir}${file.separator}a" password="${secret}"; };"#;
        std::fs::write(dir.path().join("a.conf"), text).unwrap();
        let read =
            |value: &str| jaas_sections(&format!("-Dsecret=s -Dd={} -D{LOGIN_CONFIG}={value}", dir.path().display()));
        let keytab = env::current_dir().unwrap().join("a");
        for value in ["=${d}/a.conf", "file:${d}/a.conf", "file://${d}/a%2Econf", "=FILE://localhost${d}/a.conf"] {
            assert_eq!(read(value).unwrap()["Client"][0].option("keyTab"), keytab.to_str(), "{value}");
        }
        assert!(read("file://other.test/a.conf").unwrap_err().to_string().contains("without a host"));
        assert!(read("${d}/a.conf -Dsecret=").unwrap_err().to_string().contains("value is empty"));
    }
}
