//! The keys of a connection, for Linux to go on with.

use std::io;

use rustls::{ConnectionTrafficSecrets, ProtocolVersion};
use tokio_rustls::TlsStream;

/// Each direction as `struct tls12_crypto_info_aes_gcm_*` of `linux/tls.h`. Nothing prints it.
pub struct Keys {
    /// For `TLS_TX`.
    pub send: Vec<u8>,
    /// For `TLS_RX`.
    pub receive: Vec<u8>,
}

/// Whether it is a server's end with a cipher that every kernel's TLS has, and holds no whole record of either direction.
pub fn can_hand_over<S>(stream: &TlsStream<S>) -> bool {
    let state = stream.get_ref().1;
    let is_aes = state
        .negotiated_cipher_suite()
        .and_then(|suite| suite.suite().as_str())
        .is_some_and(|name| name.contains("_GCM_"));
    matches!(stream, TlsStream::Server(_)) && is_aes && state.wants_read() && !state.wants_write()
}

/// Takes apart what [`can_hand_over`].
///
/// # Errors
/// It could not.
pub fn hand_over<S>(stream: TlsStream<S>) -> io::Result<(S, Keys)> {
    let TlsStream::Server(stream) = stream else { return Err(io::ErrorKind::Unsupported.into()) };
    let (below, connection) = stream.into_inner();
    let version = connection.protocol_version().ok_or(io::ErrorKind::NotConnected)?;
    let secrets = connection.dangerous_extract_secrets().map_err(io::Error::other)?;
    let (send, receive) = (crypto_info(version, &secrets.tx)?, crypto_info(version, &secrets.rx)?);
    Ok((below, Keys { send, receive }))
}

fn crypto_info(version: ProtocolVersion, (sequence, secrets): &(u64, ConnectionTrafficSecrets)) -> io::Result<Vec<u8>> {
    const AES_GCM_128: u16 = 51;
    const AES_GCM_256: u16 = 52;
    let (cipher, key, iv) = match secrets {
        ConnectionTrafficSecrets::Aes128Gcm { key, iv } => (AES_GCM_128, key, iv),
        ConnectionTrafficSecrets::Aes256Gcm { key, iv } => (AES_GCM_256, key, iv),
        _ => return Err(io::ErrorKind::Unsupported.into()),
    };
    let (salt, iv) = iv.as_ref().split_last_chunk().ok_or(io::ErrorKind::Unsupported)?;
    let iv = if version == ProtocolVersion::TLSv1_2 { unused_nonces(*iv) } else { *iv };
    Ok([&u16::from(version).to_ne_bytes()[..], &cipher.to_ne_bytes(), &iv, key.as_ref(), salt, &sequence.to_be_bytes()]
        .concat())
}

/// In TLS 1.2 the sender chooses each record's nonce, and one that is used twice gives the key of the checksums away. rustls has used `iv`
/// XOR each sequence number, and the kernel counts up from what it is given: it begins on the far side.
fn unused_nonces(iv: [u8; 8]) -> [u8; 8] {
    (u64::from_be_bytes(iv) ^ 1 << 63).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_kernel_uses_no_nonce_again(iv: u64, sent in 0_u64..1 << 60) {
            let nonce = u64::from_be_bytes(unused_nonces(iv.to_be_bytes())).wrapping_add(sent);
            let sequence_of_rustls = nonce ^ iv;
            assert!(sequence_of_rustls >= 1 << 60);
        }
    }
}
