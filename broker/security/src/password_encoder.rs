//! Passwords of dynamic broker configs as Kafka keeps them in ZooKeeper (its `EncryptingPasswordEncoder`): encrypted with a key made
//! of `password.encoder.secret`, and beside it everything but the secret that it takes to read them.

use std::{collections::BTreeMap, num::NonZeroU32};

use aws_lc_rs::{
    aead::{AES_128_GCM, AES_192_GCM, AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey},
    cipher::{
        AES_128, AES_192, AES_256, DecryptingKey, DecryptionContext, EncryptingKey, EncryptionContext, UnboundCipherKey,
    },
    iv::FixedLength,
    pbkdf2::{Algorithm, PBKDF2_HMAC_SHA1, PBKDF2_HMAC_SHA256, PBKDF2_HMAC_SHA384, PBKDF2_HMAC_SHA512, derive},
    rand,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use parking_lot::Mutex;

use crate::{ListenerKeys, Secret};

const SALT_BYTES: usize = 256;
const BLOCK_BYTES: usize = 16;
const GCM_NONCE_BYTES: usize = 12;
/// Decoded values that are remembered: making a key takes some milliseconds, and the znodes are read again and again.
const REMEMBERED_MAX: usize = 10_000;

/// Dynamic configs that are passwords; a listener's prefix may stand before them.
const PASSWORDS: [&str; 7] = [
    "ssl.keystore.password",
    "ssl.key.password",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.truststore.password",
    "ssl.truststore.certificates",
    "sasl.jaas.config",
];

/// Whether Kafka encodes the value of a broker's config.
pub fn is_password(config_name: &str) -> bool {
    PASSWORDS.iter().any(|password| config_name.ends_with(password))
}

/// Whether a value was encoded.
pub fn is_encoded(value: &str) -> bool {
    let items = items(value);
    ["encryptedPassword", "cipherAlgorithm", "passwordLength"].iter().all(|name| items.contains_key(name))
}

/// `password.encoder.*` of a node.
#[derive(Clone, Debug)]
pub struct PasswordEncoderConfig {
    /// `secret`; without one nothing is encoded or decoded.
    pub secret: Option<Secret>,
    /// `old.secret`, which only decodes.
    pub old_secret: Option<Secret>,
    /// `keyfactory.algorithm`, such as `PBKDF2WithHmacSHA512`.
    pub key_factory_algorithm: String,
    /// `cipher.algorithm`, such as `AES/CBC/PKCS5Padding`.
    pub cipher_algorithm: String,
    /// `key.length`, in bits.
    pub key_length: usize,
    /// `iterations`.
    pub iterations: u32,
}

impl Default for PasswordEncoderConfig {
    fn default() -> PasswordEncoderConfig {
        PasswordEncoderConfig {
            secret: None,
            old_secret: None,
            key_factory_algorithm: "PBKDF2WithHmacSHA512".to_owned(),
            cipher_algorithm: "AES/CBC/PKCS5Padding".to_owned(),
            key_length: 128,
            iterations: 4096,
        }
    }
}

impl PasswordEncoderConfig {
    /// `password.encoder.*` of a node's keys.
    pub fn read(keys: &ListenerKeys) -> Result<PasswordEncoderConfig, NotANumber> {
        let default = PasswordEncoderConfig::default();
        let number = |key: &'static str, default: u32| match keys.get(key) {
            Some(text) => text.trim().parse().map_err(|_| NotANumber { key, text: text.to_owned() }),
            None => Ok(default),
        };
        let text = |key: &str, default: String| keys.get(key).map_or(default, str::to_owned);
        Ok(PasswordEncoderConfig {
            secret: keys.secret("password.encoder.secret").cloned(),
            old_secret: keys.secret("password.encoder.old.secret").cloned(),
            key_factory_algorithm: text("password.encoder.keyfactory.algorithm", default.key_factory_algorithm),
            cipher_algorithm: text("password.encoder.cipher.algorithm", default.cipher_algorithm),
            key_length: number("password.encoder.key.length", 128)? as usize,
            iterations: number("password.encoder.iterations", default.iterations)?,
        })
    }
}

/// A `password.encoder.*` key whose value should be a number.
#[derive(Debug, thiserror::Error)]
#[error("{key} is not a whole number: {text:?}")]
pub struct NotANumber {
    key: &'static str,
    text: String,
}

/// Why a password cannot be encoded or decoded. The password is not in it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// There is no secret.
    #[error("password.encoder.secret is not set")]
    NoSecret,
    /// A part of the encoded text is missing or no text of its kind.
    #[error("{0} is missing or cannot be read")]
    Malformed(&'static str),
    /// An algorithm or a length that is not known here.
    #[error(
        "{0} is not supported; Kedge supports PBKDF2WithHmacSHA1, 256, 384 and 512 with AES in the modes CBC, CFB, \
         OFB, CTR and GCM"
    )]
    Unsupported(String),
    /// It was encoded with another secret.
    #[error("the value was encoded with a different password.encoder.secret")]
    OtherSecret,
}

/// Encodes and decodes with the secret of one node.
#[derive(Debug, Default)]
pub struct PasswordEncoder {
    config: PasswordEncoderConfig,
    decoded: Mutex<BTreeMap<String, Secret>>,
}

impl PasswordEncoder {
    /// An encoder for a node's settings.
    pub fn new(config: PasswordEncoderConfig) -> PasswordEncoder {
        PasswordEncoder { config, decoded: Mutex::default() }
    }

    /// Whether there is a secret to encode with.
    pub fn has_secret(&self) -> bool {
        self.config.secret.is_some()
    }

    /// The text that Kafka keeps for a password, another one each time.
    ///
    /// # Errors
    /// There is no secret, or an algorithm is not known.
    pub fn encode(&self, password: &str) -> Result<String, PasswordError> {
        let secret = self.config.secret.as_ref().ok_or(PasswordError::NoSecret)?;
        let PasswordEncoderConfig { key_factory_algorithm, cipher_algorithm, key_length, iterations, .. } =
            &self.config;
        let cipher = Cipher::named(cipher_algorithm)?;
        let mut salt = [0; SALT_BYTES];
        let mut iv = vec![0; if cipher.mode == Mode::Gcm { GCM_NONCE_BYTES } else { BLOCK_BYTES }];
        rand::fill(&mut salt)
            .and_then(|()| rand::fill(&mut iv))
            .map_err(|_| PasswordError::Malformed("the random source"))?;
        let key = key(secret, key_factory_algorithm, &salt, *iterations, *key_length)?;
        let encrypted = cipher.encrypt(&key, &iv, password.as_bytes())?;
        let text = |bytes: &[u8]| BASE64_STANDARD.encode(bytes);
        let tag = if cipher.mode == Mode::Gcm { "authenticationTagLength:128," } else { "" };
        let encoded = format!(
            "initializationVector:{},keyLength:{key_length},salt:{},keyFactoryAlgorithm:{key_factory_algorithm},\
             cipherAlgorithm:{cipher_algorithm},{tag}iterations:{iterations},passwordLength:{},encryptedPassword:{}",
            text(&iv),
            text(&salt),
            password.encode_utf16().count(),
            text(&encrypted),
        );
        self.remember(&encoded, Secret::new(password));
        Ok(encoded)
    }

    /// The password behind an encoded text, by the algorithms that it names.
    ///
    /// # Errors
    /// There is no secret, it is another one, or the text cannot be read.
    pub fn decode(&self, encoded: &str) -> Result<Secret, PasswordError> {
        if let Some(known) = self.lock().get(encoded) {
            return Ok(known.clone());
        }
        let secret = self.config.secret.as_ref().ok_or(PasswordError::NoSecret)?;
        let password = match (decode(secret, encoded), &self.config.old_secret) {
            (Err(PasswordError::OtherSecret), Some(old_secret)) => decode(old_secret, encoded),
            (decoded, _) => decoded,
        }?;
        self.remember(encoded, password.clone());
        Ok(password)
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, BTreeMap<String, Secret>> {
        self.decoded.lock()
    }

    fn remember(&self, encoded: &str, password: Secret) {
        let mut decoded = self.lock();
        if decoded.len() >= REMEMBERED_MAX {
            decoded.clear();
        }
        decoded.insert(encoded.to_owned(), password);
    }
}

fn items(encoded: &str) -> BTreeMap<&str, &str> {
    encoded
        .split(',')
        .filter_map(|item| item.split_once(':'))
        .map(|(name, value)| (name.trim(), value.trim()))
        .collect()
}

fn decode(secret: &Secret, encoded: &str) -> Result<Secret, PasswordError> {
    let items = items(encoded);
    let text = |name: &'static str| items.get(name).copied().ok_or(PasswordError::Malformed(name));
    let bytes = |name| BASE64_STANDARD.decode(text(name)?).map_err(|_| PasswordError::Malformed(name));
    let number = |name| text(name)?.parse::<usize>().map_err(|_| PasswordError::Malformed(name));
    let iterations = u32::try_from(number("iterations")?).map_err(|_| PasswordError::Malformed("iterations"))?;
    let key = key(secret, text("keyFactoryAlgorithm")?, &bytes("salt")?, iterations, number("keyLength")?)?;
    let cipher = Cipher::named(text("cipherAlgorithm")?)?;
    let password = cipher.decrypt(&key, &bytes("initializationVector")?, bytes("encryptedPassword")?)?;
    let password = String::from_utf8(password).map_err(|_| PasswordError::OtherSecret)?;
    match password.encode_utf16().count() == number("passwordLength")? {
        true => Ok(Secret::new(password)),
        false => Err(PasswordError::OtherSecret),
    }
}

fn key(
    secret: &Secret,
    key_factory_algorithm: &str,
    salt: &[u8],
    iterations: u32,
    key_length: usize,
) -> Result<Vec<u8>, PasswordError> {
    let algorithm: Algorithm = match key_factory_algorithm {
        "PBKDF2WithHmacSHA1" => PBKDF2_HMAC_SHA1,
        "PBKDF2WithHmacSHA256" => PBKDF2_HMAC_SHA256,
        "PBKDF2WithHmacSHA384" => PBKDF2_HMAC_SHA384,
        "PBKDF2WithHmacSHA512" => PBKDF2_HMAC_SHA512,
        other => return Err(PasswordError::Unsupported(other.to_owned())),
    };
    if ![128, 192, 256].contains(&key_length) {
        return Err(PasswordError::Unsupported(format!("a key of {key_length} bits")));
    }
    let iterations = NonZeroU32::new(iterations).ok_or(PasswordError::Malformed("iterations"))?;
    let mut key = vec![0; key_length / 8];
    derive(algorithm, iterations, salt, secret.reveal().as_bytes(), &mut key);
    Ok(key)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Cbc,
    Cfb,
    Ofb,
    Ctr,
    Gcm,
}

/// Java's `AES/<mode>/<padding>`.
#[derive(Clone, Copy)]
struct Cipher {
    mode: Mode,
    is_padded: bool,
}

impl Cipher {
    fn named(name: &str) -> Result<Cipher, PasswordError> {
        let parts: Vec<&str> = name.split('/').collect();
        let (mode, is_padded) = match parts.as_slice() {
            ["AES", mode, "PKCS5Padding"] => (*mode, true),
            ["AES", mode, "NoPadding"] => (*mode, false),
            _ => return Err(PasswordError::Unsupported(name.to_owned())),
        };
        let mode = match mode {
            "CBC" if is_padded => Mode::Cbc,
            "CFB" => Mode::Cfb,
            "OFB" => Mode::Ofb,
            "CTR" if !is_padded => Mode::Ctr,
            "GCM" if !is_padded => Mode::Gcm,
            _ => return Err(PasswordError::Unsupported(name.to_owned())),
        };
        Ok(Cipher { mode, is_padded })
    }

    fn encrypt(self, key: &[u8], iv: &[u8], plain: &[u8]) -> Result<Vec<u8>, PasswordError> {
        let failed = |_| PasswordError::Malformed("the key");
        let mut text = plain.to_vec();
        if self.mode == Mode::Gcm {
            let nonce = Nonce::try_assume_unique_for_key(iv).map_err(failed)?;
            gcm(key)?.seal_in_place_append_tag(nonce, Aad::empty(), &mut text).map_err(failed)?;
            return Ok(text);
        }
        if self.is_padded {
            let padding = BLOCK_BYTES - text.len() % BLOCK_BYTES;
            text.extend(std::iter::repeat_n(padding as u8, padding));
        }
        let key = block_key(key)?;
        let key = match self.mode {
            Mode::Cbc => EncryptingKey::cbc(key),
            Mode::Cfb => EncryptingKey::cfb128(key),
            Mode::Ofb => EncryptingKey::ofb(key),
            Mode::Ctr | Mode::Gcm => EncryptingKey::ctr(key),
        };
        let context = EncryptionContext::Iv128(block_iv(iv)?);
        key.and_then(|key| key.less_safe_encrypt(&mut text, context)).map_err(failed)?;
        Ok(text)
    }

    fn decrypt(self, key: &[u8], iv: &[u8], mut text: Vec<u8>) -> Result<Vec<u8>, PasswordError> {
        if self.mode == Mode::Gcm {
            let nonce =
                Nonce::try_assume_unique_for_key(iv).map_err(|_| PasswordError::Malformed("initializationVector"))?;
            let plain = gcm(key)?.open_in_place(nonce, Aad::empty(), &mut text);
            return plain.map(|plain| plain.to_vec()).map_err(|_| PasswordError::OtherSecret);
        }
        let key = block_key(key)?;
        let key = match self.mode {
            Mode::Cbc => DecryptingKey::cbc(key),
            Mode::Cfb => DecryptingKey::cfb128(key),
            Mode::Ofb => DecryptingKey::ofb(key),
            Mode::Ctr | Mode::Gcm => DecryptingKey::ctr(key),
        };
        let context = DecryptionContext::Iv128(block_iv(iv)?);
        let decrypted = key.and_then(|key| key.decrypt(&mut text, context).map(drop));
        decrypted.map_err(|_| PasswordError::Malformed("encryptedPassword"))?;
        if self.is_padded {
            let padding = usize::from(text.last().copied().unwrap_or_default());
            let end = text.len().checked_sub(padding).filter(|_| (1..=BLOCK_BYTES).contains(&padding));
            let end = end.filter(|end| text[*end..].iter().all(|byte| usize::from(*byte) == padding));
            text.truncate(end.ok_or(PasswordError::OtherSecret)?);
        }
        Ok(text)
    }
}

fn gcm(key: &[u8]) -> Result<LessSafeKey, PasswordError> {
    let algorithm = match key.len() {
        16 => &AES_128_GCM,
        24 => &AES_192_GCM,
        _ => &AES_256_GCM,
    };
    UnboundKey::new(algorithm, key).map(LessSafeKey::new).map_err(|_| PasswordError::Malformed("keyLength"))
}

fn block_key(key: &[u8]) -> Result<UnboundCipherKey, PasswordError> {
    let algorithm = match key.len() {
        16 => &AES_128,
        24 => &AES_192,
        _ => &AES_256,
    };
    UnboundCipherKey::new(algorithm, key).map_err(|_| PasswordError::Malformed("keyLength"))
}

fn block_iv(iv: &[u8]) -> Result<FixedLength<BLOCK_BYTES>, PasswordError> {
    let iv: [u8; BLOCK_BYTES] = iv.try_into().map_err(|_| PasswordError::Malformed("initializationVector"))?;
    Ok(FixedLength::from(iv))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What Apache Kafka 3.9.2 makes of `pass word,1=é` with the secret `s3cret`, by every algorithm that its encoder knows an
    /// initialization vector for.
    const ENCODED_BY_KAFKA: &str = include_str!("password_encoder/kafka-3.9.2.txt");
    const PASSWORD: &str = "pass word,1=é";

    fn encoder(secret: &str, cipher_algorithm: &str, key_length: usize) -> PasswordEncoder {
        PasswordEncoder::new(PasswordEncoderConfig {
            secret: Some(Secret::new(secret)),
            cipher_algorithm: cipher_algorithm.to_owned(),
            key_length,
            iterations: 64,
            ..Default::default()
        })
    }

    #[test]
    fn what_kafka_encoded_is_decoded() {
        let (ours, other) =
            (encoder("s3cret", "AES/CBC/PKCS5Padding", 128), encoder("other", "AES/CBC/PKCS5Padding", 128));
        assert!(ENCODED_BY_KAFKA.lines().count() >= 8);
        for encoded in ENCODED_BY_KAFKA.lines() {
            assert!(is_encoded(encoded), "{encoded}");
            assert_eq!(ours.decode(encoded).map(|it| it.reveal().to_owned()).as_deref(), Ok(PASSWORD), "{encoded}");
            assert!(other.decode(encoded).is_err(), "{encoded}");
        }
    }

    #[test]
    fn what_is_encoded_is_decoded_by_whoever_has_the_secret() {
        for cipher in [
            "AES/CBC/PKCS5Padding",
            "AES/CFB/NoPadding",
            "AES/OFB/PKCS5Padding",
            "AES/CTR/NoPadding",
            "AES/GCM/NoPadding",
        ] {
            for key_length in [128, 192, 256] {
                let encoded = encoder("s", cipher, key_length).encode(PASSWORD).expect("can be encoded");
                assert!(is_encoded(&encoded) && !encoded.contains("pass word"), "{encoded}");
                let decoded = encoder("s", "AES/CBC/PKCS5Padding", 128).decode(&encoded);
                assert_eq!(decoded.map(|it| it.reveal().to_owned()).as_deref(), Ok(PASSWORD), "{encoded}");
            }
        }
        let mut new = encoder("new", "AES/CBC/PKCS5Padding", 128);
        new.config.old_secret = Some(Secret::new("old"));
        let encoded = encoder("old", "AES/CBC/PKCS5Padding", 128).encode(PASSWORD).expect("can be encoded");
        assert!(new.decode(&encoded).is_ok(), "by the old secret");
    }

    #[test]
    fn what_cannot_be_done_is_said() {
        let none = PasswordEncoder::default();
        assert_eq!(none.encode("a"), Err(PasswordError::NoSecret));
        let encoded = ENCODED_BY_KAFKA.lines().next().expect("one");
        assert_eq!(none.decode(encoded).err(), Some(PasswordError::NoSecret));
        let des = encoded.replace("AES/CBC", "DES/CBC");
        let ours = encoder("s3cret", "AES/CBC/PKCS5Padding", 128);
        assert_eq!(ours.decode(&des).err(), Some(PasswordError::Unsupported("DES/CBC/PKCS5Padding".to_owned())));
        assert_eq!(ours.decode("salt:AA==").err(), Some(PasswordError::Malformed("iterations")));
        assert!(
            !is_encoded("a:b,c") && is_password("listener.name.x.ssl.key.password") && !is_password("log.retention.ms")
        );
    }
}
