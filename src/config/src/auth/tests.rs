//! What a token may and may not do.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use jsonwebtoken::EncodingKey;

use super::*;
use crate::keys::{TokenKeys, key_id};

const NOW_MS: u64 = 1_760_000_000_000;
const NOW_S: u64 = NOW_MS / 1_000;
const SECRET: &[u8] = b"0123456789abcdef0123456789abcdef";

fn key_pair() -> rcgen::KeyPair {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap()
}

fn token_keys(pair: &rcgen::KeyPair) -> TokenKeys {
    let public_pem = pair.public_key_pem();
    TokenKeys {
        kid: key_id(&public_pem).unwrap(),
        private_pem: Zeroizing::new(pair.serialize_pem()),
        public_pem,
    }
}

fn signing_key() -> SigningKey {
    SigningKey::new(&token_keys(&key_pair())).unwrap()
}

fn verifier(key: &SigningKey) -> Verifier {
    let mut verifier = Verifier::new();
    verifier.accept_own(key).unwrap();
    verifier
}

fn alice() -> Grant {
    Grant { user: UserId::new("alice").unwrap(), device: None, rights: Rights::User, ttl_s: 3_600 }
}

/// A token with any claims, signed by `key`.
fn signed(key: &SigningKey, claims: &Value) -> String {
    let header = Header { kid: Some(key.kid.clone()), ..Header::new(Algorithm::EdDSA) };
    jsonwebtoken::encode(&header, claims, &key.encoding).unwrap()
}

fn file(dir: &tempfile::TempDir, name: &str, content: &[u8]) -> std::path::PathBuf {
    let path = dir.path().join(name);
    std::fs::write(&path, content).unwrap();
    path
}

#[test]
fn a_minted_token_names_its_user() {
    let key = signing_key();
    let token = key.mint_at(&alice(), NOW_MS).unwrap();
    let identity = verifier(&key).verify_at(&token, NOW_MS).unwrap();
    assert_eq!(identity.user.as_str(), "alice");
    assert_eq!(identity.device, None);
    assert_eq!(identity.rights, Rights::User);
    assert_eq!(identity.expires_at_ms, NOW_MS + 3_600_000 + LEEWAY_MS);
}

#[test]
fn device_and_admin_come_back_out() {
    let key = signing_key();
    let grant =
        Grant { device: Some(DeviceId::new("phone").unwrap()), rights: Rights::Admin, ..alice() };
    let identity = verifier(&key).verify_at(&key.mint_at(&grant, NOW_MS).unwrap(), NOW_MS).unwrap();
    assert_eq!(identity.device, grant.device);
    assert_eq!(identity.rights, Rights::Admin);
}

#[test]
fn a_token_ends_with_its_leeway() {
    let key = signing_key();
    let verifier = verifier(&key);
    let token = key.mint_at(&alice(), NOW_MS).unwrap();
    let end = NOW_MS + 3_600_000 + LEEWAY_MS;
    assert!(verifier.verify_at(&token, end - 1).is_ok());
    assert_eq!(verifier.verify_at(&token, end), Err(AuthError::Expired));
}

#[test]
fn claims_are_checked() {
    let key = signing_key();
    let verifier = verifier(&key);
    let cases = [
        (json!({"exp": NOW_S + 60}), AuthError::Claim("sub")),
        (json!({"sub": "alice"}), AuthError::Claim("exp")),
        (json!({"sub": "", "exp": NOW_S + 60}), AuthError::Claim("sub")),
        (json!({"sub": "x".repeat(65), "exp": NOW_S + 60}), AuthError::TooLong("sub")),
        (json!({"sub": "alice", "exp": "soon"}), AuthError::Malformed),
        (json!({"sub": "alice", "exp": -1}), AuthError::Claim("exp")),
        (json!({"sub": "alice", "exp": NOW_S - 11}), AuthError::Expired),
        (json!({"sub": "alice", "exp": NOW_S + 60, "nbf": NOW_S + 30}), AuthError::NotYetValid),
        (json!({"sub": "alice", "exp": NOW_S + 60, "device": ""}), AuthError::Claim("device")),
        (json!({"sub": "alice", "exp": NOW_S + 60, "aud": "billing"}), AuthError::Claim("aud")),
        (json!({"sub": "alice", "exp": NOW_S + 60, "device": 7}), AuthError::Malformed),
        (json!({"sub": "alice", "exp": NOW_MS + 60_000}), AuthError::NotInSeconds("exp")),
        (json!({"sub": "alice", "exp": NOW_S + 60, "nbf": NOW_MS}), AuthError::NotInSeconds("nbf")),
    ];
    for (claims, expected) in cases {
        let refused = verifier.verify_at(&signed(&key, &claims), NOW_MS).unwrap_err();
        assert_eq!(refused, expected, "{claims}");
    }
    let fine =
        json!({"sub": "alice", "exp": 1_760_000_060.5, "nbf": NOW_S + 5, "aud": ["roost", "x"]});
    assert!(verifier.verify_at(&signed(&key, &fine), NOW_MS).is_ok());
    let never_ends = json!({"sub": "alice", "exp": 253_402_300_799_u64});
    assert!(verifier.verify_at(&signed(&key, &never_ends), NOW_MS).is_ok());
}

#[test]
fn a_token_is_for_this_cluster_or_an_accepted_audience() {
    let key = signing_key();
    let mut verifier = verifier(&key);
    let found = |verifier: &Verifier, aud: Value| {
        let token = signed(&key, &json!({"sub": "alice", "exp": NOW_S + 60, "aud": aud}));
        verifier.verify_at(&token, NOW_MS).map(drop)
    };
    for wrong in [json!("billing"), json!([]), json!(["x", 7]), json!(7), json!({}), json!(null)] {
        assert_eq!(found(&verifier, wrong.clone()), Err(AuthError::Claim("aud")), "{wrong}");
    }
    verifier.accept_audiences(&["billing".to_owned()]);
    for fine in [json!("billing"), json!(["x", "billing"]), json!("roost")] {
        assert_eq!(found(&verifier, fine.clone()), Ok(()), "{fine}");
    }
}

#[test]
fn what_a_header_calls_critical_is_not_ignored() {
    let key = signing_key();
    let critical = Some(vec!["exp".to_owned()]);
    let header =
        Header { kid: Some(key.kid.clone()), crit: critical, ..Header::new(Algorithm::EdDSA) };
    let claims = json!({"sub": "alice", "exp": NOW_S + 60});
    let token = jsonwebtoken::encode(&header, &claims, &key.encoding).unwrap();
    assert_eq!(verifier(&key).verify_at(&token, NOW_MS), Err(AuthError::Critical));
}

#[test]
fn an_issuers_own_use_of_a_claims_name_grants_nothing_and_refuses_nobody() {
    let key = signing_key();
    let claims = json!({
        "sub": "alice", "exp": NOW_S + 60, "admin": "true", "backend": {"a": 1}, "device": {"id": 1},
    });
    let identity = verifier(&key).verify_at(&signed(&key, &claims), NOW_MS).unwrap();
    assert_eq!((identity.rights, identity.device), (Rights::User, None));
}

#[test]
fn an_applications_tokens_do_what_they_claim_unless_that_is_limited() {
    let dir = tempfile::tempdir().unwrap();
    let own = signing_key();
    let found = |max: Option<Rights>, claim: &str| {
        let mut verifier = verifier(&own);
        verifier.accept_secret_file(&file(&dir, "shop.key", SECRET)).unwrap();
        max.into_iter().for_each(|max| verifier.limit_application(max));
        let claims = json!({"sub": "shop", "exp": NOW_S + 60, claim: true});
        let secret = EncodingKey::from_secret(SECRET).unwrap();
        let token = jsonwebtoken::encode(&Header::new(Algorithm::HS256), &claims, &secret).unwrap();
        let [first, again] = [(); 2].map(|()| verifier.verify_at(&token, NOW_MS).unwrap().rights);
        assert_eq!(first, again, "the same when it is known");
        assert_eq!(
            verifier.verify_at(&signed(&own, &claims), NOW_MS).unwrap().rights,
            match claim {
                "admin" => Rights::Admin,
                _ => Rights::Backend,
            }
        );
        first
    };
    assert_eq!(found(None, "admin"), Rights::Admin);
    assert_eq!(found(None, "backend"), Rights::Backend);
    assert_eq!(found(Some(Rights::Backend), "admin"), Rights::Backend);
    assert_eq!(found(Some(Rights::User), "admin"), Rights::User);
    assert_eq!(found(Some(Rights::User), "backend"), Rights::User);
}

#[test]
fn another_nodes_key_is_unknown() {
    let token = signing_key().mint_at(&alice(), NOW_MS).unwrap();
    assert_eq!(verifier(&signing_key()).verify_at(&token, NOW_MS), Err(AuthError::UnknownKey));
}

#[test]
fn a_forged_signature_is_refused() {
    let (own, other) = (signing_key(), signing_key());
    let header = Header { kid: Some(own.kid.clone()), ..Header::new(Algorithm::EdDSA) };
    let claims = json!({"sub": "alice", "exp": NOW_S + 60});
    let forged = jsonwebtoken::encode(&header, &claims, &other.encoding).unwrap();
    assert_eq!(verifier(&own).verify_at(&forged, NOW_MS), Err(AuthError::Signature));
}

#[test]
fn a_public_key_is_never_taken_for_a_secret() {
    let key = signing_key();
    let claims = json!({"sub": "alice", "exp": NOW_S + 60, "admin": true});
    for kid in [None, Some(key.kid.clone())] {
        let header = Header { kid, ..Header::new(Algorithm::HS256) };
        let forged = jsonwebtoken::encode(
            &header,
            &claims,
            &EncodingKey::from_secret(key.decoding.try_get_as_bytes().unwrap()).unwrap(),
        )
        .unwrap();
        assert_eq!(verifier(&key).verify_at(&forged, NOW_MS), Err(AuthError::UnknownKey));
    }
}

#[test]
fn none_is_no_algorithm() {
    let encode = |value: Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let claims = json!({"sub": "alice", "exp": NOW_S + 60});
    let token = format!("{}.{}.", encode(json!({"alg": "none", "typ": "JWT"})), encode(claims));
    assert_eq!(verifier(&signing_key()).verify_at(&token, NOW_MS), Err(AuthError::Malformed));
}

#[test]
fn nonsense_is_malformed() {
    let verifier = verifier(&signing_key());
    for token in ["", "a.b.c", "...", "é", &"x".repeat(MAX_TOKEN_BYTES + 1)] {
        assert_eq!(verifier.verify_at(token, NOW_MS), Err(AuthError::Malformed));
    }
}

#[test]
fn an_applications_public_key_is_found_by_stem_thumbprint_or_without_name() {
    let dir = tempfile::tempdir().unwrap();
    let pair = key_pair();
    let key = SigningKey::new(&token_keys(&pair)).unwrap();
    let mut verifier = verifier(&signing_key());
    verifier
        .accept_public_key_file(&file(&dir, "shop.pem", pair.public_key_pem().as_bytes()))
        .unwrap();
    let claims = json!({"sub": "alice", "exp": NOW_S + 60});
    for kid in [None, Some("shop".to_owned()), Some(key.kid.clone())] {
        let header = Header { kid, ..Header::new(Algorithm::EdDSA) };
        let token = jsonwebtoken::encode(&header, &claims, &key.encoding).unwrap();
        assert!(verifier.verify_at(&token, NOW_MS).is_ok());
    }
}

#[test]
fn a_shared_secret_signs_hs256_and_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let mut verifier = Verifier::new();
    let content = [SECRET, b"\n".as_slice()].concat();
    verifier.accept_secret_file(&file(&dir, "shared.key", &content)).unwrap();
    let claims = json!({"sub": "alice", "exp": NOW_S + 60});
    let token = |algorithm| {
        jsonwebtoken::encode(
            &Header::new(algorithm),
            &claims,
            &EncodingKey::from_secret(SECRET).unwrap(),
        )
        .unwrap()
    };
    assert!(verifier.verify_at(&token(Algorithm::HS256), NOW_MS).is_ok());
    assert_eq!(verifier.verify_at(&token(Algorithm::HS512), NOW_MS), Err(AuthError::UnknownKey));
}

#[test]
fn keys_and_secrets_are_read_as_editors_save_them() {
    let dir = tempfile::tempdir().unwrap();
    let utf16 = |text: &str| -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
    };
    let secret = std::str::from_utf8(SECRET).unwrap();
    let claims = json!({"sub": "alice", "exp": NOW_S + 60});
    let signed_with = |secret: &[u8]| {
        let key = EncodingKey::from_secret(secret).unwrap();
        jsonwebtoken::encode(&Header::new(Algorithm::HS256), &claims, &key).unwrap()
    };
    let pair = key_pair();
    let key = SigningKey::new(&token_keys(&pair)).unwrap();
    let pem = pair.public_key_pem();
    for (saved_secret, saved_pem) in [
        (format!("{secret}\r\n").into_bytes(), pem.replace('\n', "\r\n").into_bytes()),
        (format!("\u{feff}{secret}\n").into_bytes(), format!("\u{feff}{pem}").into_bytes()),
        (format!(" {secret} \n\n").into_bytes(), format!("\n{pem}\n\n").into_bytes()),
        (utf16(&format!("{secret}\r\n")), utf16(&pem)),
    ] {
        let mut verifier = Verifier::new();
        verifier.accept_secret_file(&file(&dir, "a.key", &saved_secret)).unwrap();
        assert!(verifier.verify_at(&signed_with(SECRET), NOW_MS).is_ok(), "{saved_secret:?}");
        // An application that takes the file as it is goes on.
        let exact = saved_secret.strip_suffix(b"\n").unwrap_or(&saved_secret);
        let exact = exact.strip_suffix(b"\r").unwrap_or(exact);
        assert!(verifier.verify_at(&signed_with(exact), NOW_MS).is_ok(), "{saved_secret:?}");
        verifier.accept_public_key_file(&file(&dir, "a.pem", &saved_pem)).unwrap();
        let token = jsonwebtoken::encode(&Header::new(Algorithm::EdDSA), &claims, &key.encoding);
        assert!(verifier.verify_at(&token.unwrap(), NOW_MS).is_ok(), "{saved_pem:?}");
    }
}

#[test]
fn unusable_key_files_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut verifier = Verifier::new();
    let short = file(&dir, "short.key", &SECRET[..31]);
    assert!(matches!(verifier.accept_secret_file(&short), Err(KeyError::ShortSecret(_))));
    let private = file(&dir, "private.pem", key_pair().serialize_pem().as_bytes());
    assert!(matches!(verifier.accept_public_key_file(&private), Err(KeyError::NotEd25519(_))));
    let p256 = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let other = file(&dir, "p256.pem", p256.public_key_pem().as_bytes());
    assert!(matches!(verifier.accept_public_key_file(&other), Err(KeyError::NotEd25519(_))));
    let missing = verifier.accept_public_key_file(&dir.path().join("none.pem"));
    assert!(matches!(missing, Err(KeyError::Read { .. })));
}

#[test]
fn keys_are_not_shown() {
    let key = signing_key();
    assert_eq!(format!("{key:?}"), format!("SigningKey {{ kid: {:?}, .. }}", key.kid()));
}

#[test]
fn an_administrators_token_is_checked_once_and_still_expires() {
    let key = signing_key();
    let mut verifier = verifier(&key);
    let [users, admins] = [Rights::User, Rights::Admin]
        .map(|rights| key.mint_at(&Grant { rights, ..alice() }, NOW_MS).unwrap());
    assert!(verifier.verify_at(&users, NOW_MS).is_ok());
    let first = verifier.verify_at(&admins, NOW_MS).unwrap();
    // Whatever is accepted from here on is accepted by what was found before.
    verifier.keys[0].kids.clear();
    assert_eq!(verifier.verify_at(&admins, NOW_MS), Ok(first.clone()));
    assert_eq!(verifier.verify_at(&users, NOW_MS), Err(AuthError::UnknownKey));
    let mut altered = admins.clone().into_bytes();
    let last = altered.last_mut().unwrap();
    *last = if *last == b'A' { b'B' } else { b'A' };
    let altered = String::from_utf8(altered).unwrap();
    assert_eq!(verifier.verify_at(&altered, NOW_MS), Err(AuthError::UnknownKey));
    assert_eq!(verifier.verify_at(&admins, first.expires_at_ms), Err(AuthError::Expired));
}

/// A verifier with a key of its own, an application's secret and a provider's key.
fn with_provider(own: &SigningKey, provider: &SigningKey) -> Verifier {
    let dir = tempfile::tempdir().unwrap();
    let mut verifier = verifier(own);
    verifier.accept_secret_file(&file(&dir, "shop.key", SECRET)).unwrap();
    let key =
        json!({"kty": "OKP", "crv": "Ed25519", "kid": provider.kid, "x": provider.public_x()});
    verifier.accept_set("provider", &json!({"keys": [key]}).to_string()).unwrap();
    verifier
}

#[test]
fn issuers_match_exactly_and_limit_only_the_providers_tokens() {
    let (own, provider) = (signing_key(), signing_key());
    let mut verifier = with_provider(&own, &provider);
    verifier.limit_providers(&["https://id.example/a".to_owned()], Rights::User);
    let claims = |iss: Value| json!({"sub": "eve", "exp": NOW_S + 60, "admin": true, "iss": iss});
    let rights = |token: &str| verifier.verify_at(token, NOW_MS).map(|found| found.rights);
    assert_eq!(
        rights(&signed(&provider, &claims(json!("https://id.example/a")))),
        Ok(Rights::User)
    );
    for wrong in [
        json!("https://id.example/b"),
        json!("https://id.example/a/"),
        json!("https://ID.example/a"),
        json!(["https://id.example/a"]),
        json!(null),
    ] {
        let claims = claims(wrong);
        assert_eq!(rights(&signed(&provider, &claims)), Err(AuthError::Issuer), "{claims}");
        assert_eq!(rights(&signed(&own, &claims)), Ok(Rights::Admin));
        let secret = EncodingKey::from_secret(SECRET).unwrap();
        let shops = jsonwebtoken::encode(&Header::new(Algorithm::HS256), &claims, &secret).unwrap();
        assert_eq!(rights(&shops), Ok(Rights::Admin));
    }
}

#[test]
fn only_a_token_that_a_missing_provider_key_could_make_valid_waits_for_one() {
    let (own, provider, next) = (signing_key(), signing_key(), signing_key());
    let mut verifier = with_provider(&own, &provider);
    verifier.limit_providers(&["ours".to_owned()], Rights::User);
    let now_s = unix_ms() / 1_000;
    let token = |kid: Option<&String>, iss: &str, exp: u64| {
        let header = Header { kid: kid.cloned(), ..Header::new(Algorithm::EdDSA) };
        let claims = json!({"sub": "alice", "exp": exp, "iss": iss});
        jsonwebtoken::encode(&header, &claims, &next.encoding).unwrap()
    };
    let waits = |token: String, has_all_sets| {
        verifier.may_need_provider_key_at(
            &token,
            verifier.verify(&token).unwrap_err(),
            has_all_sets,
            unix_ms(),
        )
    };
    assert!(waits(token(Some(&next.kid), "ours", now_s + 600), true));
    assert!(waits(token(None, "ours", now_s + 600), true));
    assert!(!waits(token(Some(&next.kid), "theirs", now_s + 600), false));
    assert!(!waits(token(Some(&next.kid), "ours", now_s - 600), false));
    assert!(!waits(token(Some(&own.kid), "ours", now_s + 600), false));
    // Two providers may use the same key id.
    assert!(!waits(token(Some(&provider.kid), "ours", now_s + 600), true));
    assert!(waits(token(Some(&provider.kid), "ours", now_s + 600), false));
    assert!(!waits("nonsense".to_owned(), false));
}

#[test]
fn a_providers_token_needs_an_audience_only_where_one_is_configured() {
    let (own, provider) = (signing_key(), signing_key());
    let mut verifier = with_provider(&own, &provider);
    let claims = |client: Value| json!({"sub": "ann", "exp": NOW_S + 60, "client_id": client});
    assert!(verifier.verify_at(&signed(&provider, &claims(json!("forum"))), NOW_MS).is_ok());
    verifier.accept_audiences(&["chat".to_owned()]);
    verifier.limit_providers(&[], Rights::User);
    let refusal = |key, claims: &Value| verifier.verify_at(&signed(key, claims), NOW_MS).err();
    for client in [json!("forum"), json!("roost"), json!(null), json!(["chat"])] {
        assert_eq!(refusal(&provider, &claims(client.clone())), Some(AuthError::Claim("aud")));
        assert_eq!(refusal(&own, &claims(client)), None);
    }
    let mut ours = claims(json!("chat"));
    assert_eq!(refusal(&provider, &ours), None);
    ours["aud"] = json!("forum");
    assert_eq!(refusal(&provider, &ours), Some(AuthError::Claim("aud")));
}

#[test]
fn a_logout_token_logs_nobody_in() {
    let provider = signing_key();
    let verifier = with_provider(&signing_key(), &provider);
    let refusal = |kind: &str, events: Value| {
        let header = Header { typ: Some(kind.to_owned()), ..Header::new(Algorithm::EdDSA) };
        let claims = json!({"sub": "ann", "exp": NOW_S + 60, "events": events});
        let token = jsonwebtoken::encode(&header, &claims, &provider.encoding).unwrap();
        verifier.verify_at(&token, NOW_MS).err()
    };
    assert_eq!(refusal("at+jwt", json!(["concert"])), None);
    for kind in ["logout+jwt", "application/Logout+JWT"] {
        assert_eq!(refusal(kind, Value::Null), Some(AuthError::Claim("typ")));
    }
    let logout = json!({"http://schemas.openid.net/event/backchannel-logout": {}});
    assert_eq!(refusal("JWT", logout), Some(AuthError::Claim("typ")));
}

#[test]
fn a_key_that_is_replaced_under_its_name_ends_cached_and_derived_tokens() {
    let (own, provider) = (signing_key(), signing_key());
    let mut verifier = with_provider(&own, &provider);
    verifier.limit_providers(&[], Rights::Admin);
    let token = signed(&provider, &json!({"sub": "ops", "exp": NOW_S + 60, "admin": true}));
    let credential = verifier.credential_at(&token, NOW_MS).unwrap();
    let derived = own.derive(&credential, &alice(), NOW_MS).unwrap();
    for (x, is_valid) in [(provider.public_x(), true), (signing_key().public_x(), false)] {
        let key = json!({"kty": "OKP", "crv": "Ed25519", "kid": provider.kid, "x": x});
        verifier.accept_set("provider", &json!({"keys": [key]}).to_string()).unwrap();
        assert_eq!(verifier.credential_at(&token, NOW_MS).is_ok(), is_valid);
        assert_eq!(verifier.verify_at(&derived, NOW_MS).is_ok(), is_valid);
        assert_eq!(verifier.withdrawals() == 0, is_valid);
    }
}

#[test]
fn an_empty_set_retires_a_providers_keys_and_an_unreadable_one_does_not() {
    let provider = signing_key();
    let verifier = with_provider(&signing_key(), &provider);
    let token = signed(&provider, &json!({"sub": "ann", "exp": NOW_S + 60}));
    for (set, cause, is_valid) in [("{}", "is not", true), (r#"{"keys":[]}"#, "has no", false)] {
        assert!(verifier.accept_set("provider", set).unwrap_err().starts_with(cause));
        assert_eq!(verifier.verify_at(&token, NOW_MS).is_ok(), is_valid);
    }
}

#[test]
fn a_malformed_or_weak_key_is_refused_with_its_cause_and_spares_the_others() {
    let bytes = |byte: u8, count| URL_SAFE_NO_PAD.encode(vec![byte; count]);
    let good = json!({"kty": "OKP", "crv": "Ed25519", "x": signing_key().public_x()});
    for (key, cause) in [
        (json!({"kty": "OKP", "crv": "Ed25519", "x": bytes(0, 31)}), "has 31 bytes"),
        (json!({"kty": "OKP", "crv": "Ed25519", "x": "?"}), "Base64url"),
        (json!({"kty": "EC", "crv": "P-256", "x": bytes(1, 32), "y": bytes(1, 32)}), "curve"),
        (json!({"kty": "RSA", "e": "AQAB", "n": bytes(0, 129) + &bytes(255, 128)}), "1024 bits"),
        (json!({"kty": "RSA", "e": "AQAB", "n": bytes(127, 256)}), "2047 bits"),
    ] {
        let accept =
            |keys: Value| Verifier::new().accept_set("p", &json!({"keys": keys}).to_string());
        let refusal = accept(json!([key])).unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
        accept(json!([key, good])).unwrap();
    }
}
