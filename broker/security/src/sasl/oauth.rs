//! OAUTHBEARER (RFC 7628): a signed token (JWT) of an identity provider, whose keys (JWKS) the shell fetches and renews.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;

pub use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{
    Algorithm, DecodingKey, Validation,
    jwk::{AlgorithmParameters, Jwk, KeyOperations, PublicKeyUse},
};
use serde_json::Value;
use tokio::sync::Notify;

use super::{Denied, Login, SaslError, shown};

/// What a client is told of a token that does not hold.
pub(super) const INVALID_TOKEN: &str = "{\"status\":\"invalid_token\"}";

/// Key ids that nobody knows are remembered up to this many, and up to this length; each may have the keys fetched once in this time.
const UNKNOWN_KEYS_MAX: usize = 16;
const KEY_ID_MAX: usize = 1000;
const UNKNOWN_KEY_PAUSE_MS: i64 = 60_000;

/// What a token must say: the keys `sasl.oauthbearer.*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenRules {
    /// `expected.issuer`; None accepts any.
    pub issuer: Option<String>,
    /// `expected.audience`; a token must name one of them. While there is none, a token that names anybody is meant for others.
    pub audience: Vec<String>,
    /// `sub.claim.name`.
    pub subject_claim: String,
    /// `clock.skew.seconds`.
    pub clock_skew_seconds: i64,
}

/// Checks tokens against the keys that are known now.
#[derive(Debug)]
pub struct BearerTokens {
    rules: TokenRules,
    keys: Mutex<Arc<JwkSet>>,
    unknown: Mutex<BTreeMap<String, i64>>,
    wanted: Notify,
}

impl BearerTokens {
    /// Tokens that are signed by one of the keys.
    pub fn new(rules: TokenRules, keys: JwkSet) -> BearerTokens {
        BearerTokens { rules, keys: Mutex::new(Arc::new(keys)), unknown: Mutex::default(), wanted: Notify::new() }
    }

    /// Reads a document of keys, which must have one that can be used.
    pub fn parse_keys(document: &[u8]) -> Result<JwkSet, SaslError> {
        let keys: JwkSet = serde_json::from_slice(document)
            .map_err(|_| SaslError::config("the document is not a JSON Web Key Set"))?;
        match keys.keys.iter().any(|key| algorithms(key).is_some()) {
            true => Ok(keys),
            false => {
                Err(SaslError::config("the key set has no usable key; RSA, P-256, P-384 and Ed25519 are supported"))
            }
        }
    }

    /// Takes new keys.
    pub fn renew(&self, keys: JwkSet) {
        *self.keys.lock() = Arc::new(keys);
    }

    /// Returns when a token was signed by a key that is not known yet.
    pub async fn new_keys_wanted(&self) {
        self.wanted.notified().await;
    }

    /// The token's subject, if the token holds; else why not, without a word of the token.
    pub fn check(&self, token: &str, now_ms: i64) -> Result<Login, SaslError> {
        self.verify(token, now_ms).map_err(SaslError::Authentication)
    }

    fn verify(&self, token: &str, now_ms: i64) -> Result<Login, String> {
        let header = jsonwebtoken::decode_header(token).map_err(|_| "the token is unsigned or malformed")?;
        if header.crit.as_ref().is_some_and(|names| !names.is_empty()) {
            return Err("the token has a critical header parameter that is not supported".to_owned());
        }
        let keys = self.keys.lock().clone();
        let fits = |key: &&Jwk| algorithms(key).is_some_and(|fitting| fitting.contains(&header.alg));
        let key = match &header.kid {
            // An encryption key and a signing key may have the same id.
            Some(id) => keys.keys.iter().filter(fits).find(|key| key.common.key_id == header.kid).or(keys.find(id)),
            None => keys.keys.iter().find(fits),
        };
        let Some(key) = key else {
            if let Some(id) = &header.kid {
                self.want(id, now_ms);
            }
            return Err("the token is signed with a key that the identity provider does not list".to_owned());
        };
        // What the key is decides how it may be used, not what the token says.
        let algorithms =
            algorithms(key).ok_or("the token is signed with a key that cannot be used to verify signatures")?;
        let decoding_key = DecodingKey::from_jwk(key)
            .map_err(|_| "the token is signed with a key that is malformed in the key set")?;
        let mut signature = Validation::new(header.alg);
        signature.algorithms = algorithms.to_vec();
        (signature.validate_exp, signature.validate_aud) = (false, false);
        signature.required_spec_claims.clear();
        let claims = jsonwebtoken::decode::<Value>(token, &decoding_key, &signature);
        self.rules.check(&claims.map_err(|_| "the token's signature is invalid")?.claims, now_ms)
    }

    fn want(&self, key_id: &str, now_ms: i64) {
        let mut unknown = self.unknown.lock();
        unknown.retain(|_, asked_ms| now_ms - *asked_ms < UNKNOWN_KEY_PAUSE_MS);
        if key_id.len() <= KEY_ID_MAX && unknown.len() < UNKNOWN_KEYS_MAX && !unknown.contains_key(key_id) {
            unknown.insert(key_id.to_owned(), now_ms);
            self.wanted.notify_one();
        }
    }
}

/// How tokens may be signed with a key. A shared secret signs none: whoever can check them could make them.
fn algorithms(key: &Jwk) -> Option<&'static [Algorithm]> {
    use Algorithm::*;
    // RFC 7517, sections 4.2 and 4.3.
    let is_for_signatures = key.common.public_key_use.as_ref().is_none_or(|usage| *usage == PublicKeyUse::Signature);
    let may_verify = key.common.key_operations.as_ref().is_none_or(|allowed| allowed.contains(&KeyOperations::Verify));
    if !is_for_signatures || !may_verify {
        return None;
    }
    let of_its_kind: &[Algorithm] = match &key.algorithm {
        AlgorithmParameters::RSA(_) => &[RS256, RS384, RS512, PS256, PS384, PS512],
        AlgorithmParameters::EllipticCurve(_) => &[ES256, ES384],
        AlgorithmParameters::OctetKeyPair(_) => &[EdDSA],
        _ => return None,
    };
    match &key.common.key_algorithm {
        None => Some(of_its_kind),
        Some(named) => {
            let place = of_its_kind.iter().position(|algorithm| named.to_string() == format!("{algorithm:?}"))?;
            Some(&of_its_kind[place..=place])
        }
    }
}

impl TokenRules {
    fn check(&self, claims: &Value, now_ms: i64) -> Result<Login, String> {
        let is_malformed = |claim: &&str| match &claims[*claim] {
            Value::Null => false,
            value if ["exp", "nbf", "iat"].contains(claim) => !value.is_number(),
            Value::Array(names) if *claim == "aud" => !names.iter().all(Value::is_string),
            value => !value.is_string(),
        };
        if let Some(claim) = ["exp", "nbf", "iat", "iss", "sub", "aud"].into_iter().find(is_malformed) {
            return Err(format!("the {claim} claim of the token has the wrong type"));
        }
        let skew_ms = self.clock_skew_seconds * 1000;
        let time = |claim: &str| claims[claim].as_f64().map(|seconds| (seconds * 1000.0) as i64);
        let expires_at_ms = time("exp").ok_or("the token has no exp (expiration time) claim")?;
        if expires_at_ms.saturating_add(skew_ms) <= now_ms {
            return Err("the token has expired".to_owned());
        }
        if time("nbf").is_some_and(|begins_ms| begins_ms.saturating_sub(skew_ms) > now_ms) {
            return Err("the token is not valid yet".to_owned());
        }
        time("iat").ok_or("the token has no iat (issued at) claim")?;
        if let Some(issuer) = &self.issuer
            && claims["iss"].as_str() != Some(issuer)
        {
            return Err("the token's issuer does not match sasl.oauthbearer.expected.issuer".to_owned());
        }
        let is_ours = |name: &Value| name.as_str().is_some_and(|name| self.audience.iter().any(|own| own == name));
        let is_for_us = match &claims["aud"] {
            Value::Null => self.audience.is_empty(),
            Value::Array(names) => names.iter().any(is_ours),
            name => is_ours(name),
        };
        if !is_for_us {
            return Err("the token's audience does not match sasl.oauthbearer.expected.audience".to_owned());
        }
        let subject = claims[self.subject_claim.as_str()].as_str().map(str::trim).filter(|name| !name.is_empty());
        let subject = subject.ok_or_else(|| format!("the token has no {} claim", self.subject_claim))?;
        Ok(Login { name: subject.to_owned(), by_token: false, expires_at_ms: Some(expires_at_ms) })
    }
}

/// When a token of one's own expires, ms since 1970.
pub fn expiry_ms(token: &str) -> Option<i64> {
    let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    claims["exp"].as_f64().map(|seconds| (seconds * 1000.0) as i64)
}

/// Reads the client's message and checks its token: let in, or why not; the client hears of that in two steps.
pub(super) fn server_answer(
    tokens: &BearerTokens,
    message: &[u8],
    now_ms: i64,
) -> Result<Result<Login, SaslError>, Denied> {
    let broken = || Denied::hushed("the client's OAUTHBEARER message is malformed");
    let message = str::from_utf8(message).map_err(|_| broken())?;
    let (header, pairs) = message.split_once('\x01').ok_or_else(broken)?;
    let authorization_id = match header.strip_prefix("n,").and_then(|rest| rest.strip_suffix(',')).ok_or_else(broken)? {
        "" => None,
        id => Some(id.strip_prefix("a=").ok_or_else(broken)?.replace("=2C", ",").replace("=3D", "=")),
    };
    let pairs = pairs.strip_suffix("\x01\x01").ok_or_else(broken)?;
    let mut named = pairs.split('\x01').filter_map(|pair| pair.split_once('='));
    let (_, authorization) = named.find(|(name, _)| *name == "auth").ok_or_else(broken)?;
    let (scheme, token) = authorization.split_once(' ').ok_or_else(broken)?;
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Err(broken());
    }
    let login = match tokens.check(token.trim_start(), now_ms) {
        Ok(login) => login,
        refused => return Ok(refused),
    };
    if let Some(id) = authorization_id.filter(|id| *id != login.name) {
        return Err(Denied::told(format!(
            "Authentication failed: Client requested an authorization id ({}) that is different from the token's principal name ({})",
            shown(&id),
            shown(&login.name)
        )));
    }
    Ok(Ok(login))
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
    use jsonwebtoken::{EncodingKey, Header};
    use serde_json::json;

    use super::*;
    use crate::{
        Secret,
        sasl::{
            client::{ClientExchange, ClientLogin},
            server::{Answer, ServerExchange, Verifier},
        },
    };

    const NOW_MS: i64 = 1_700_000_000_000;

    struct Provider {
        key: EncodingKey,
        listed: JwkSet,
    }

    fn provider() -> Provider {
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let key = EncodingKey::from_ec_der(pair.to_pkcs8v1().unwrap().as_ref());
        let mut listed = Jwk::from_encoding_key(&key, Algorithm::ES256).unwrap();
        listed.common.key_id = Some("one".to_owned());
        Provider { key, listed: JwkSet { keys: vec![listed] } }
    }

    impl Provider {
        fn token(&self, key_id: Option<&str>, claims: &Value) -> String {
            let header = Header { kid: key_id.map(str::to_owned), ..Header::new(Algorithm::ES256) };
            jsonwebtoken::encode(&header, claims, &self.key).unwrap()
        }
    }

    fn rules() -> TokenRules {
        TokenRules { issuer: None, audience: Vec::new(), subject_claim: "sub".to_owned(), clock_skew_seconds: 30 }
    }

    fn claims(changed: &Value) -> Value {
        let mut claims = json!({"sub": "alice", "iat": NOW_MS / 1000, "exp": NOW_MS / 1000 + 60});
        claims.as_object_mut().unwrap().extend(changed.as_object().unwrap().clone());
        claims
    }

    #[test]
    fn a_token_holds_if_signature_times_issuer_and_audience_do() {
        let provider = provider();
        let strict = TokenRules { issuer: Some("idp".to_owned()), audience: vec!["kafka".to_owned()], ..rules() };
        let check = |rules: &TokenRules, changed: Value| {
            let tokens = BearerTokens::new(rules.clone(), provider.listed.clone());
            tokens.check(&provider.token(Some("one"), &claims(&changed)), NOW_MS)
        };
        let alice = Login { name: "alice".to_owned(), by_token: false, expires_at_ms: Some(NOW_MS + 60_000) };
        assert_eq!(check(&rules(), json!({})), Ok(alice));
        for held in [json!({"iss": "idp", "aud": "kafka"}), json!({"iss": "idp", "aud": ["x", "kafka"]})] {
            assert!(check(&strict, held).is_ok());
        }
        let seconds = NOW_MS / 1000;
        assert!(check(&rules(), json!({"exp": seconds - 29})).is_ok(), "clocks differ");
        let refused = [
            check(&rules(), json!({"exp": seconds - 30})),
            check(&rules(), json!({"exp": null})),
            check(&rules(), json!({"nbf": seconds + 31})),
            check(&rules(), json!({"iat": null})),
            check(&rules(), json!({"sub": " "})),
            check(&rules(), json!({"aud": "kafka"})),
            check(&strict, json!({"iss": "idp"})),
            check(&strict, json!({"iss": "other", "aud": "kafka"})),
            check(&strict, json!({"iss": "idp", "aud": ["x"]})),
        ];
        insta::assert_snapshot!(refused.map(Result::unwrap_err).map(|error| error.to_string()).join("\n"));
    }

    /// The default of Apache Kafka believes the first of these.
    #[test]
    fn unsigned_tokens_and_algorithms_of_the_tokens_choice_are_refused() {
        let provider = provider();
        let tokens = BearerTokens::new(rules(), provider.listed.clone());
        let encode = |part: &Value| {
            use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
            URL_SAFE_NO_PAD.encode(part.to_string())
        };
        let body = encode(&claims(&json!({})));
        for algorithm in ["none", "None", "ES384", "RS256", "HS256"] {
            let unsigned = format!("{}.{body}.", encode(&json!({"alg": algorithm, "kid": "one"})));
            assert!(tokens.check(&unsigned, NOW_MS).is_err(), "{algorithm}");
        }
        // The public key as a shared secret.
        let AlgorithmParameters::EllipticCurve(public) = &provider.listed.keys[0].algorithm else { panic!() };
        let secret = EncodingKey::from_secret(public.x.as_bytes()).unwrap();
        let header = Header { kid: Some("one".to_owned()), ..Header::new(Algorithm::HS256) };
        let signed = jsonwebtoken::encode(&header, &claims(&json!({})), &secret).unwrap();
        assert!(tokens.check(&signed, NOW_MS).is_err());
        let shared = json!({"keys": [{"kty": "oct", "k": "c2VjcmV0", "alg": "HS256"}]}).to_string();
        assert!(BearerTokens::parse_keys(shared.as_bytes()).is_err());
    }

    #[tokio::test]
    async fn a_key_that_is_not_known_has_the_keys_fetched_once_a_minute() {
        let provider = provider();
        let tokens = BearerTokens::new(rules(), JwkSet { keys: Vec::new() });
        let is_wanted =
            async || tokio::time::timeout(std::time::Duration::ZERO, tokens.new_keys_wanted()).await.is_ok();
        let signed = provider.token(Some("one"), &claims(&json!({})));
        assert!(tokens.check(&signed, NOW_MS).is_err() && is_wanted().await);
        assert!(tokens.check(&signed, NOW_MS + 59_999).is_err() && !is_wanted().await);
        assert!(tokens.check(&signed, NOW_MS + 60_000).is_err() && is_wanted().await);
        for id in 0..100 {
            tokens.want(&id.to_string(), NOW_MS + 60_000);
            tokens.want(&"x".repeat(KEY_ID_MAX + 1), NOW_MS + 60_000);
        }
        assert_eq!(tokens.unknown.lock().len(), UNKNOWN_KEYS_MAX);
        tokens.renew(BearerTokens::parse_keys(serde_json::to_string(&provider.listed).unwrap().as_bytes()).unwrap());
        assert!(tokens.check(&signed, NOW_MS).is_ok());
        assert!(tokens.check(&provider.token(None, &claims(&json!({}))), NOW_MS).is_ok(), "one key fits");
    }

    #[test]
    fn both_ends() {
        let provider = provider();
        let tokens = Arc::new(BearerTokens::new(rules(), provider.listed.clone()));
        let server = || ServerExchange::new(Verifier::OauthBearer(tokens.clone()), "nonce".to_owned());
        let login = ClientLogin::OauthBearer(Secret::new(provider.token(Some("one"), &claims(&json!({})))));
        let (mut client, first) = ClientExchange::begin(login, "host", "nonce".to_owned()).unwrap();
        let Ok(Answer::Done(login, last)) = server().answer(&first, NOW_MS) else { panic!("not let in") };
        assert_eq!((login.name.as_str(), client.answer(&last)), ("alice", Ok(None)));

        let (mut client, first) =
            ClientExchange::begin(ClientLogin::OauthBearer(Secret::new("a.b.c")), "host", "nonce".to_owned()).unwrap();
        let mut refusing = server();
        let Ok(Answer::Challenge(told)) = refusing.answer(&first, NOW_MS) else { panic!("let in") };
        assert_eq!(told, INVALID_TOKEN.as_bytes());
        let acknowledged = client.answer(&told).unwrap().unwrap();
        assert_eq!(refusing.answer(&acknowledged, NOW_MS).unwrap_err().told.as_deref(), Some(INVALID_TOKEN));

        let token = provider.token(Some("one"), &claims(&json!({})));
        let with = |message: String| server().answer(message.as_bytes(), NOW_MS);
        assert!(matches!(with(format!("n,a=alice,\x01auth=bearer  {token}\x01a=b\x01\x01")), Ok(Answer::Done(..))));
        let denied = with(format!("n,a=admin,\x01auth=Bearer {token}\x01\x01")).unwrap_err();
        assert!(denied.told.unwrap().contains("different from the token's principal name"));
        for broken in [
            "",
            "n,,",
            "n,,\x01\x01",
            "n,,\x01auth=Basic x\x01\x01",
            "y,,\x01auth=Bearer x\x01\x01",
            "n,x,\x01auth=Bearer x\x01\x01",
        ] {
            assert_eq!(with(broken.to_owned()).unwrap_err().told, None, "{broken:?}");
        }
    }

    #[test]
    fn only_signing_keys_verify_tokens() {
        let provider = provider();
        let token = provider.token(Some("one"), &claims(&json!({})));
        let accepts = |keys| BearerTokens::new(rules(), JwkSet { keys }).check(&token, NOW_MS).is_ok();
        let key = |name: &str, value: Value| {
            let mut key = serde_json::to_value(&provider.listed.keys[0]).unwrap();
            key[name] = value;
            serde_json::from_value::<Jwk>(key).unwrap()
        };
        assert!(!accepts(vec![key("use", json!("enc"))]));
        assert!(!accepts(vec![key("key_ops", json!(["encrypt"]))]));
        assert!(accepts(vec![key("key_ops", json!(["verify"]))]));
        assert!(accepts(vec![key("use", json!("enc")), key("use", json!("sig"))]));
    }

    #[test]
    fn malformed_claims_and_critical_headers_are_refused() {
        let provider = provider();
        let tokens = BearerTokens::new(rules(), provider.listed.clone());
        for changed in [json!({"nbf": "9999999999"}), json!({"nbf": true}), json!({"iss": 1})] {
            assert!(tokens.check(&provider.token(None, &claims(&changed)), NOW_MS).is_err(), "{changed}");
        }
        let header = Header { crit: Some(vec!["other".to_owned()]), ..Header::new(Algorithm::ES256) };
        let token = jsonwebtoken::encode(&header, &claims(&json!({})), &provider.key).unwrap();
        assert!(tokens.check(&token, NOW_MS).is_err());
    }
}
