//! Applies the rules to a page, and remembers the results, because a broker has ten MBeans for each replica.
//!
//! A pattern can depend on an attribute's value. So an attribute is matched again whenever its value has changed, but its
//! name and labels are made again only if another rule matches, or if the match reaches into the value.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use tracing::warn;

use super::rules::{Applied, Attribute, Metric, RuleError, Rules};
use crate::{
    Family, Page,
    mbean::{MBeans, Value},
    page::Labels,
};

/// The series that a rule has made of an attribute.
pub(super) struct Target {
    pub(super) metric: Arc<Metric>,
    pub(super) labels: Box<str>,
    /// Replaces the attribute's value.
    value: Option<f64>,
}

/// A value of a series, and the attribute that it comes from.
pub(super) struct Sample<'a> {
    pub(super) target: Arc<Target>,
    pub(super) value: f64,
    pub(super) family: &'static Family,
    pub(super) labels: &'a Labels,
    pub(super) attribute: &'static str,
}

#[derive(Default)]
pub(super) struct Scraped<'a> {
    pub(super) samples: Vec<Sample<'a>>,
    pub(super) has_errors: bool,
}

/// What became of an attribute in the last scrape.
#[derive(Clone, Default)]
enum Outcome {
    #[default]
    New,
    Excluded,
    Failed,
    NoRule,
    /// There is no target if the rule has given an empty name, or a value that is not a number.
    Matched {
        rule: usize,
        depends_on_value: bool,
        target: Option<Arc<Target>>,
    },
}

#[derive(Clone, Default)]
struct CachedOutcome {
    /// Equal for equal values.
    value_key: u64,
    outcome: Outcome,
}

pub(super) struct Scraper {
    rules: Rules,
    /// The attributes of each series in the last page, by [`Family::bean`] and labels.
    remembered: BTreeMap<&'static str, HashMap<Labels, Vec<CachedOutcome>>>,
    /// Consecutive series mostly belong to the same metric, and then share it.
    last_metric: Option<Arc<Metric>>,
    has_logged_error: bool,
}

impl Scraper {
    pub(super) fn new(rules: Rules) -> Scraper {
        Scraper { rules, remembered: BTreeMap::new(), last_metric: None, has_logged_error: false }
    }

    pub(super) fn scrape<'a>(&mut self, page: &'a Page) -> Scraped<'a> {
        let mut scraped = Scraped::default();
        // What is not taken out of it again belongs to MBeans that are gone.
        let mut before = std::mem::take(&mut self.remembered);
        for (family, all_series) in page.families() {
            let Some(beans) = MBeans::of(family) else { continue };
            let mut before = before.remove(family.bean).unwrap_or_default();
            let mut now = HashMap::with_capacity(before.len());
            for series in all_series.iter().filter(|series| series.has_mbean) {
                let labels = &series.labels;
                let attributes = beans.attributes(&series.reading);
                let mut remembered =
                    before.remove(labels).unwrap_or_else(|| vec![CachedOutcome::default(); attributes.len()]);
                for ((name, value), known) in attributes.into_iter().zip(&mut remembered) {
                    let value_key = key_of(value);
                    if value_key != known.value_key || matches!(known.outcome, Outcome::New) {
                        let attribute = Attribute { bean: &beans.name(labels), name, value: value.to_string() };
                        let outcome = self.decide(&attribute, &known.outcome);
                        *known =
                            CachedOutcome { value_key, outcome: outcome.unwrap_or_else(|it| self.failed(family, &it)) };
                    }
                    scraped.has_errors |= matches!(known.outcome, Outcome::Failed);
                    if let Outcome::Matched { target: Some(target), .. } = &known.outcome
                        && let Some(value) = target.value.or(value.number())
                    {
                        let value = value * target.metric.value_factor;
                        scraped.samples.push(Sample { target: target.clone(), value, family, labels, attribute: name });
                    }
                }
                now.insert(labels.clone(), remembered);
            }
            self.remembered.insert(family.bean, now);
        }
        scraped
    }

    fn decide(&mut self, attribute: &Attribute<'_>, before: &Outcome) -> Result<Outcome, RuleError> {
        let known_misses = match before {
            Outcome::New if !self.rules.includes(attribute) => return Ok(Outcome::Excluded),
            Outcome::Excluded => return Ok(Outcome::Excluded),
            Outcome::New | Outcome::Failed => 0,
            Outcome::NoRule => usize::MAX,
            Outcome::Matched { rule, .. } => *rule,
        };
        let Some(rule) = self.rules.find(attribute, known_misses)? else { return Ok(Outcome::NoRule) };
        if matches!(before, Outcome::Matched { rule: same, depends_on_value: false, .. } if *same == rule) {
            return Ok(before.clone());
        }
        let applied = self.rules.apply(rule, attribute)?;
        Ok(Outcome::Matched { rule, depends_on_value: applied.depends_on_value, target: self.target_of(applied) })
    }

    fn target_of(&mut self, applied: Applied) -> Option<Arc<Target>> {
        let Applied { metric, labels, value, .. } = applied;
        let value = value.map(|text| text.trim().parse()).transpose().ok()?;
        self.last_metric.take_if(|last| **last != metric);
        let metric = self.last_metric.get_or_insert_with(|| Arc::new(metric)).clone();
        (!metric.name.is_empty()).then(|| Arc::new(Target { metric, labels: labels.into(), value }))
    }

    fn failed(&mut self, family: &Family, error: &RuleError) -> Outcome {
        if !std::mem::replace(&mut self.has_logged_error, true) {
            warn!("a jmx_exporter rule cannot be applied to {}: {error}", family.bean);
        }
        Outcome::Failed
    }
}

fn key_of(value: Value<'_>) -> u64 {
    use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
    match value {
        Value::Integer(value) => (value as f64).to_bits(),
        Value::Double(value) => value.to_bits(),
        Value::Text(text) => BuildHasherDefault::<DefaultHasher>::new().hash_one(text),
    }
}
