//! Principal mapping rules of TLS and Kerberos, with their Java regular expressions. The input is a name, a line break and the rules.
//! A name with `@` is a Kerberos principal.

use kedge_security::{sasl::kerberos, tls};

pub(crate) fn run(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let Some((name, rules)) = text.split_once('\n') else { return false };
    let is_kerberos = name.contains('@');
    let map = |rules: &str| {
        if is_kerberos {
            kerberos::map_principal(rules, "REALM", name).map_err(|error| error.to_string())
        } else {
            tls::for_fuzzing::map_principal(rules, name).map_err(|error| error.to_string())
        }
    };
    let Ok(Some(mapped)) = map(rules) else { return false };
    assert!(!is_kerberos || !mapped.contains(['/', '@']), "{mapped:?} is not a short name");
    assert_eq!(map(&format!("{rules},DEFAULT")), Ok(Some(mapped)), "the first matching rule decides");
    true
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        ("CN=alice", "DEFAULT"),
        ("CN=Alice,OU=a", r"RULE:^CN=(.*?),OU=(\w+)$/$1@$2/L"),
        ("CN=a/b", r"RULE:x//, RULE:(?i)cn=(?<user>[a-z&&[^x]])\/b/${user}\$/U"),
        ("CN=a.1 1", r"RULE:\QCN=\E(?=a)\p{Alpha}{1,2}+\.(\d)\s\1/$0/,DEFAULT"),
        ("alice@REALM", "DEFAULT"),
        ("Kafka/host@OTHER", r"RULE:[2:$1@$0](.*@OTHER)s/@.*//g/L"),
    ];
    seeds.map(|(name, rules)| format!("{name}\n{rules}").into_bytes()).into()
}
