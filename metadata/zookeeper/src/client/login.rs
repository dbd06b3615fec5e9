//! The JAAS section `Client`, with which a node authenticates to ZooKeeper by a password or by Kerberos.

use std::fmt;

use kedge_security::sasl::{
    SaslError,
    jaas::{LoginModule, jvm_property},
    kerberos::{self, Identity},
    keys::jaas_sections,
};
use tokio::runtime::{Handle, RuntimeFlavor};
use zookeeper_client::SaslOptions;

/// The credentials for SASL.
#[derive(Clone)]
pub struct Login {
    pub(super) options: SaslOptions,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").finish_non_exhaustive()
    }
}

/// Must be called before the process has a second thread, because ZooKeeper's client knows only the process's own
/// Kerberos identity. An invalid JAAS file is reported later, when it is needed.
pub fn prepare_kerberos(jvm_options: &str) {
    let identity = section(jvm_options).ok().flatten().and_then(|(_, modules)| Identity::read(&modules).ok());
    kerberos::prepare_process(jvm_options, identity.as_ref());
}

/// The section for ZooKeeper, with its name.
fn section(jvm_options: &str) -> Result<Option<(String, Vec<LoginModule>)>, SaslError> {
    let name = jvm_property(jvm_options, "zookeeper.sasl.clientconfig").unwrap_or_else(|| "Client".to_owned());
    Ok(jaas_sections(jvm_options)?.remove_entry(&name))
}

impl Login {
    pub(super) fn contacts_kdc(jvm_options: &str) -> bool {
        let modules = section(jvm_options).ok().flatten().map(|(_, modules)| modules).unwrap_or_default();
        cfg!(feature = "kerberos") && Identity::is_among(&modules) && Identity::read(&modules).is_ok()
    }

    pub(super) fn read(jvm_options: &str) -> Result<Option<Login>, SaslError> {
        let Some((section, modules)) = section(jvm_options)? else { return Ok(None) };
        if jvm_property(jvm_options, "zookeeper.sasl.client").is_some_and(|value| value == "false") {
            return Err(SaslError::Config(format!(
                "the JAAS file has a section {section}, but zookeeper.sasl.client is false"
            )));
        }
        let wrong = |error: SaslError| error.context(&format!("section {section} of the JAAS file"));
        if Identity::is_among(&modules) {
            Identity::read(&modules).and_then(|identity| identity.log_in()).map_err(wrong)?;
            #[cfg(feature = "kerberos")]
            return Ok(Some(Login { options: by_kerberos(jvm_options) }));
        }
        // Whatever module has them, as in ZooKeeper's own client: many files name Kafka's PlainLoginModule.
        let option = |name| modules.iter().find_map(|module| module.option(name)).map(str::to_owned);
        let login = option("username").zip(option("password"));
        let (user, password) = login.ok_or_else(|| {
            wrong(SaslError::Config(
                "it must contain either a username and a password, or a Krb5LoginModule".to_owned(),
            ))
        })?;
        Ok(Some(Login { options: SaslOptions::digest_md5(user, password).into() }))
    }
}

#[cfg(feature = "kerberos")]
fn by_kerberos(jvm_options: &str) -> SaslOptions {
    let server = jvm_property(jvm_options, "zookeeper.server.principal")
        .or_else(|| jvm_property(jvm_options, "zookeeper.sasl.client.username"))
        .unwrap_or_else(|| "zookeeper".to_owned());
    let server = server.split('@').next().unwrap_or_default();
    match server.split_once('/') {
        Some((service, host)) => SaslOptions::gssapi().with_username(service.to_owned()).with_hostname(host.to_owned()),
        None => SaslOptions::gssapi().with_username(server.to_owned()),
    }
    .into()
}

/// A step of connecting. The client asks the KDC within it, and the thread's other tasks must not wait for one that hangs.
pub(super) fn step<R>(login: Option<&Login>, step: impl FnOnce() -> R) -> R {
    match login.is_some() && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        true => tokio::task::block_in_place(step),
        false => step(),
    }
}
