//! MIT's Kerberos library. Whoever has a keytab keeps its tickets in the memory of this process, and the library gets new ones when
//! half of their time has passed.

use std::{
    env,
    ffi::{CStr, CString},
    fmt::Debug,
    fs::{self, File},
    os::unix::fs::MetadataExt,
    ptr,
    sync::LazyLock,
};

use libgssapi::{
    context::{ClientCtx, CtxFlags, SecurityContext, ServerCtx},
    credential::Cred,
    error::{Error, MajorFlags},
    name::Name,
    oid::{GSS_MECH_KRB5, GSS_NT_HOSTBASED_SERVICE, GSS_NT_KRB5_PRINCIPAL},
    util::Buf,
};
use libgssapi_sys as sys;

use super::{Context, Identity};
use crate::sasl::{SaslError, jaas::jvm_property};

/// Where Java looks for what `kinit` has got.
static USERS_CACHE: LazyLock<String> = LazyLock::new(|| {
    let user = || fs::metadata("/proc/self").map_or(0, |process| process.uid());
    env::var("KRB5CCNAME").unwrap_or_else(|_| format!("FILE:/tmp/krb5cc_{}", user()))
});

/// Tells the library what it takes from the environment alone: the `krb5.conf` that a JVM's options name, and who is meant where
/// nobody is named, as by ZooKeeper's client.
///
/// # Panics
/// If the process has a second thread already.
pub fn prepare_process(jvm_options: &str, default: Option<&Identity>) {
    LazyLock::force(&USERS_CACHE);
    let mut variables =
        Vec::from_iter(jvm_property(jvm_options, "java.security.krb5.conf").map(|file| ("KRB5_CONFIG", file)));
    if let Some((keytab, cache)) = default.map(stores) {
        variables.extend([("KRB5_CLIENT_KTNAME", keytab), ("KRB5CCNAME", cache)]);
    }
    for (name, value) in variables {
        assert_eq!(fs::read_dir("/proc/self/task").map_or(1, Iterator::count), 1, "threads that may read {name}");
        #[expect(unsafe_code, reason = "no other thread is there to read the environment meanwhile")]
        unsafe {
            env::set_var(name, value);
        }
    }
}

/// Where an identity's keys and tickets are.
fn stores(identity: &Identity) -> (String, String) {
    match identity {
        Identity::Keytab { principal, file } => (format!("FILE:{file}"), format!("MEMORY:{principal}")),
        // An empty keytab: nobody else's keys stand in for a ticket that has ended.
        Identity::TicketCache { file, .. } => ("MEMORY:none".to_owned(), file.as_ref().unwrap_or(&USERS_CACHE).clone()),
    }
}

pub(super) fn default_realm() -> Option<String> {
    let name = Name::new(b"anybody", Some(GSS_NT_KRB5_PRINCIPAL)).ok()?.canonicalize(Some(GSS_MECH_KRB5)).ok()?;
    Some(name.to_string().split_once('@')?.1.to_owned())
}

pub(super) fn log_in(identity: &Identity) -> Result<(), SaslError> {
    tickets(identity).map(drop)
}

fn tickets(identity: &Identity) -> Result<Cred, SaslError> {
    let (keytab, cache) = stores(identity);
    let acquired =
        |principal| acquire(principal, sys::GSS_C_INITIATE, &[(c"client_keytab", &keytab), (c"ccache", &cache)]);
    match identity {
        Identity::Keytab { principal, file } => readable(file)
            .and_then(|()| acquired(Some(principal)))
            .map_err(|error| error.context(&format!("cannot obtain a ticket for {principal} with keytab {file}"))),
        Identity::TicketCache { principal, .. } => acquired(principal.as_deref())
            .map_err(|error| error.context(&format!("there is no ticket in {cache} (run kinit)"))),
    }
}

/// The library takes a keytab that it may not read for an empty one.
fn readable(keytab: &str) -> Result<(), SaslError> {
    File::open(keytab).map(drop).map_err(|problem| SaslError::Config(problem.to_string()))
}

pub(super) fn accept(principal: &str, keytab: &str) -> Result<Box<dyn Context>, SaslError> {
    let keys = readable(keytab)
        .and_then(|()| acquire(Some(principal), sys::GSS_C_ACCEPT, &[(c"keytab", &format!("FILE:{keytab}"))]))
        .map_err(|error| error.context(&format!("cannot read a key for {principal} from keytab {keytab}")))?;
    Ok(Box::new(End { context: ServerCtx::new(Some(keys)), step: |context, token| context.step(token, None) }))
}

pub(super) fn initiate(
    identity: &Identity,
    service: &str,
    host: &str,
) -> Result<(Box<dyn Context>, Vec<u8>), SaslError> {
    let tickets = tickets(identity)?;
    let begin = |server: String, kind| {
        let (server, flags) =
            (Name::new(server.as_bytes(), Some(kind))?, CtxFlags::GSS_C_MUTUAL_FLAG | CtxFlags::GSS_C_INTEG_FLAG);
        let mut context = ClientCtx::new(Some(tickets.clone()), server, flags, Some(GSS_MECH_KRB5));
        context.step(None, None).map(|token| (context, bytes(token)))
    };
    // The host as it was named, as Java asks; then what DNS and `domain_realm` make of it.
    let (context, token) = begin(format!("{service}/{}", host.to_lowercase()), GSS_NT_KRB5_PRINCIPAL)
        .or_else(|_| begin(format!("{service}@{host}"), GSS_NT_HOSTBASED_SERVICE))
        .map_err(|error| credential_error(error).context(&format!("cannot obtain a ticket for {service}/{host}")))?;
    Ok((Box::new(End { context, step: |context, token| context.step(Some(token), None) }), token))
}

/// `gss_acquire_cred_from`, which the crate does not wrap: without it a process has one keytab and one cache.
fn acquire(principal: Option<&str>, usage: u32, store: &[(&CStr, &str)]) -> Result<Cred, SaslError> {
    let values = store.iter().map(|(_, value)| CString::new(*value)).collect::<Result<Vec<_>, _>>();
    let values = values.map_err(|problem| SaslError::Config(problem.to_string()))?;
    let mut elements: Vec<_> = std::iter::zip(store, &values)
        .map(|((key, _), value)| sys::gss_key_value_element_desc { key: key.as_ptr(), value: value.as_ptr() })
        .collect();
    let store = sys::gss_key_value_set_desc { count: elements.len() as u32, elements: elements.as_mut_ptr() };
    let oid = |oid: &[u8]| sys::gss_OID_desc { length: oid.len() as u32, elements: oid.as_ptr().cast_mut().cast() };
    let (mut kind, mut mechanism) = (oid(&GSS_NT_KRB5_PRINCIPAL), oid(&GSS_MECH_KRB5));
    let mut mechanisms = sys::gss_OID_set_desc { count: 1, elements: &raw mut mechanism };
    let (mut name, mut acquired) = (ptr::null_mut(), ptr::null_mut());
    let (mut major, mut minor) = (sys::GSS_S_COMPLETE, 0);
    #[expect(
        unsafe_code,
        reason = "every pointer outlives its call; the name is released here, the credential by Cred"
    )]
    unsafe {
        if let Some(principal) = principal {
            let mut text =
                sys::gss_buffer_desc { length: principal.len(), value: principal.as_ptr().cast_mut().cast() };
            major = sys::gss_import_name(&mut minor, &mut text, &mut kind, &mut name);
        }
        if major == sys::GSS_S_COMPLETE {
            major = sys::gss_acquire_cred_from(
                &mut minor,
                name,
                sys::_GSS_C_INDEFINITE,
                &mut mechanisms,
                usage as i32,
                &store,
                &mut acquired,
                ptr::null_mut(),
                ptr::null_mut(),
            );
            sys::gss_release_name(&mut 0, &mut name);
        }
        match major {
            sys::GSS_S_COMPLETE => Ok(Cred::from_c(acquired)),
            _ => Err(credential_error(Error { major: MajorFlags::from_bits_retain(major), minor })),
        }
    }
}

/// Classifies a failure to get keys or a ticket by its minor status, which is an error code of `krb5.h`.
fn credential_error(error: Error) -> SaslError {
    /// The codes that a KDC sends (RFC 4120, section 7.5.9) are counted from here.
    const BASE: i32 = -1_765_328_384;
    const S_PRINCIPAL_UNKNOWN: i32 = 7;
    const SVC_UNAVAILABLE: i32 = 29;
    const KDC_UNREACH: i32 = 156;
    const REALM_CANT_RESOLVE: i32 = 220;
    let kind = match error.minor.cast_signed().wrapping_sub(BASE) {
        SVC_UNAVAILABLE | KDC_UNREACH | REALM_CANT_RESOLVE => SaslError::Unavailable,
        code @ 1..=127 if code != S_PRINCIPAL_UNKNOWN => SaslError::Authentication,
        _ => SaslError::Config,
    };
    kind(said(error))
}

/// A failure while tokens are exchanged with the peer.
fn exchange_error(error: Error) -> SaslError {
    SaslError::Authentication(said(error))
}

/// The library's words, on the thread that met the error. They may hold names that a peer has sent.
fn said(error: Error) -> String {
    const NOTHING: &str = "Unspecified GSS failure.  Minor code may provide more information (";
    let text = error.to_string();
    let cause = text.strip_prefix(NOTHING).and_then(|cause| cause.strip_suffix(')'));
    cause.unwrap_or(&text).chars().filter(|c| !c.is_control()).take(500).collect()
}

fn bytes(token: Option<Buf>) -> Vec<u8> {
    token.map(|token| token.to_vec()).unwrap_or_default()
}

type Step<C> = fn(&mut C, &[u8]) -> Result<Option<Buf>, Error>;

#[derive(Debug)]
struct End<C> {
    context: C,
    step: Step<C>,
}

impl<C: SecurityContext + Debug + Send> Context for End<C> {
    fn step(&mut self, token: &[u8]) -> Result<Vec<u8>, SaslError> {
        (self.step)(&mut self.context, token).map(bytes).map_err(exchange_error)
    }

    fn is_complete(&self) -> bool {
        self.context.is_complete()
    }

    fn client(&self) -> Result<String, SaslError> {
        let name = self.context.source_name().and_then(|name| name.display_name()).map_err(exchange_error)?;
        String::from_utf8(name.to_vec())
            .map_err(|_| SaslError::authentication("the client's principal is not valid UTF-8"))
    }

    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        Ok(self.context.wrap(false, message).map_err(exchange_error)?.to_vec())
    }

    fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, SaslError> {
        Ok(self.context.unwrap(token).map_err(exchange_error)?.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_classified_by_their_kerberos_code() {
        let of = |code: i32| credential_error(Error { major: MajorFlags::GSS_S_FAILURE, minor: code.cast_unsigned() });
        let [kdc_unreach, preauth_failed, unknown_server] = [-1_765_328_228, -1_765_328_360, -1_765_328_377].map(of);
        assert!(kdc_unreach.is_retriable());
        assert!(matches!(preauth_failed, SaslError::Authentication(_)));
        assert!(matches!(unknown_server, SaslError::Config(_)));
        assert!(matches!(accept("kafka@ACME", "/no/such/keytab"), Err(SaslError::Config(_))));
    }
}
