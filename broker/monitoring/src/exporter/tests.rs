//! The rules. The real-process test `agents` compares the same features with the real agent.

use super::*;
use crate::{
    Page,
    test_node::{LEADERS, STATE, registry},
};

fn scraper(file: &str) -> Result<Scraper, AgentError> {
    Rules::read(&Document::parse(file)?.root()).map(Scraper::new)
}

fn series(scraper: &mut Scraper, naming: Naming, page: &Page) -> Vec<String> {
    let mut text = String::new();
    output::write(&scraper.scrape(page).samples, naming, |_| true, &mut text);
    text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
}

fn exported(file: &str, naming: Naming) -> Vec<String> {
    series(&mut scraper(file).unwrap(), naming, &registry().page())
}

#[test]
fn an_empty_file_exports_every_number() {
    insta::assert_snapshot!(exported("", Naming::Version0).join("\n"));
}

#[test]
fn the_first_matching_rule_names_and_labels_an_attribute() {
    let file = r#"
lowercaseOutputName: false
lowercaseOutputName: yes
lowercaseOutputLabelNames: true
blacklistObjectNames: ["kafka.*:type=Replica*,*"]
rules:
- &percentile
  pattern: name=(\w+)Ms, (.+)=(.+)><>(99)thPercentile
  name: $1--seconds
  valueFactor: 0.001
  labels: {"By-$2": $3, quantile: "0.$4", empty: ""}
- <<: *percentile
  pattern: name=(\w+)Ms, (.+)=(.+)><>(50)thPercentile
- {pattern: "topic=.*one_minute_rate", attrNameSnakeCase: true}
- {pattern: "current-state: (.+)", name: state, value: 1, labels: {is: $1}}
- {pattern: "Percentile|LeaderCount", name: ""}
- {pattern: "Percentile", name: never}
"#;
    assert_eq!(
        exported(file, Naming::Version0),
        [
            r#"kafka_server_brokertopicmetrics_one_minute_rate{name="BytesInPerSec",topic="a.b"} 10.0"#,
            r#"state{is="leader"} 1.0"#,
            r#"totaltime_seconds{by_request="Produce",quantile="0.50"} 0.0015"#,
            r#"totaltime_seconds{by_request="Produce",quantile="0.99"} 0.0015"#,
        ]
    );
}

#[test]
fn version_1_changes_suffixes_and_keeps_series_with_equal_labels() {
    let file =
        "rules: [{pattern: 'BytesIn.*Count', name: bytes, type: COUNTER}, {pattern: Leader, name: leaders_info_total}]";
    assert_eq!(exported(file, Naming::Version0), ["bytes 100.0", "leaders_info_total 3.0"]);
    assert_eq!(
        exported(file, Naming::Version1),
        [
            r#"bytes_total{_objectname="kafka.server<type=BrokerTopicMetrics, name=BytesInPerSec><>Count"} 100.0"#,
            r#"bytes_total{_objectname="kafka.server<type=BrokerTopicMetrics, name=BytesInPerSec, topic=a.b><>Count"} 50.0"#,
            "leaders 3.0",
        ]
    );
}

proptest::proptest! {
    #[test]
    fn a_scrape_does_not_depend_on_earlier_ones(values in proptest::collection::vec(-2..8, 8)) {
        static SCRAPERS: Mutex<Option<(Scraper, Vec<Vec<String>>)>> = Mutex::new(None);
        let file = r"rules:
- {pattern: 'Value: 1', name: cached_rules_see_no_value, cache: true}
- {pattern: 'Value: 0$', name: zero}
- {pattern: 'Value: ([1-3])', name: small_$1, value: $10}
- {pattern: 'Value: \d', name: large}
- {pattern: 'state: (a.*)', name: state, value: 1, labels: {is: $1}}
- {pattern: 'state', name: other_state, value: 2, cache: true}";
        let page = |value: i32| {
            let mut page = Page::default();
            page.put(&LEADERS, &[], value.into());
            page.put_text(&STATE, ["a", "ab", "c"][value.rem_euclid(3) as usize]);
            page
        };
        let fresh = |value| series(&mut scraper(file).unwrap(), Naming::Version0, &page(value));
        let mut scrapers = SCRAPERS.lock();
        let (reused, expected) = scrapers.get_or_insert_with(|| (scraper(file).unwrap(), (-2..8).map(fresh).collect()));
        assert_eq!(expected[3], ["small_1 10.0", r#"state{is="ab"} 1.0"#]);
        for value in values {
            assert_eq!(series(reused, Naming::Version0, &page(value)), expected[(value + 2) as usize]);
        }
    }
}

#[test]
fn a_rule_that_names_a_missing_group_fails_alone() {
    let mut scraper = scraper("rules: [{pattern: Leader, name: a_$1}, {pattern: Max, name: max}]").unwrap();
    for _ in 0..2 {
        let page = registry().page();
        let scraped = scraper.scrape(&page);
        assert!(scraped.has_errors && scraped.samples.len() == 1);
    }
}

#[test]
fn arguments_have_an_optional_host() {
    for (arguments, address) in
        [("7071:a.yml", "[::]:7071"), ("127.0.0.1:7071:a.yml", "127.0.0.1:7071"), ("[::1]:1:a.yml", "[::1]:1")]
    {
        assert_eq!(parse_arguments(arguments, Jvm(&|_| None)).unwrap(), (address.parse().unwrap(), "a.yml"));
    }
    let ipv4_only = Jvm(&|_| Some("-Djava.net.preferIPv4Stack=true".to_owned()));
    assert_eq!(parse_arguments("7071:a.yml", ipv4_only).unwrap().0.to_string(), "0.0.0.0:7071");
    assert!(
        ["", "a.yml", "7071", "70710:a.yml"]
            .into_iter()
            .all(|arguments| parse_arguments(arguments, Jvm(&|_| None)).is_err())
    );
}

#[test]
fn the_escapes_in_rules_have_javas_meaning() {
    for (pattern, matching, other) in [
        (r"\w+\<\>", "a_1<>", "é<>"),
        (r"[\w-.]+", "a-b.c", "a/b"),
        (r"[^\d\W]", "a", "1"),
        (r"\Qa.b\E\\d", r"a.b\d", r"axb\d"),
        (r"\p{Alpha}\P{Digit}", "ab", "a1"),
        (r"(?!a)\w++\=\:\,\-\ \/", "b=:,- /", "a=:,- /"),
    ] {
        let regex = kedge_security::java_regex::compile_whole(pattern).unwrap();
        assert!(regex.is_match(matching).unwrap() && !regex.is_match(other).unwrap(), "{pattern}");
    }
}
