//! jmx_exporter's rules, which turn an attribute of an MBean into a Prometheus series. Pure.
//!
//! An attribute is written as `domain<key=value, key=value><>Attribute: value`. The first rule whose pattern occurs in that
//! text decides. An attribute without such a rule is dropped.

use std::{borrow::Cow, collections::BTreeMap};

use fancy_regex::Regex;
use kedge_security::java_regex::translate;

use super::{
    template::{UnknownGroup, expand},
    yaml::Node,
};
use crate::{
    error::AgentError,
    mbean::snake_case,
    object_name::{ObjectName, Pattern},
    prometheus::label_text,
};

/// What a rule with `cache: true` sees in place of the value.
const CACHED_VALUE: &str = "<cache>";

/// The contents of the agent's file, without `httpServer`.
pub(super) struct Rules {
    rules: Vec<Rule>,
    /// None includes every MBean.
    included: Option<Vec<Pattern>>,
    excluded: Vec<Pattern>,
    included_attributes: Vec<(Pattern, String)>,
    excluded_attributes: Vec<(Pattern, String)>,
    lowercases_names: bool,
    lowercases_labels: bool,
    infers_counters: bool,
}

struct Rule {
    pattern: Regex,
    name: Option<String>,
    help: Option<String>,
    labels: Vec<(String, String)>,
    value: Option<String>,
    value_factor: f64,
    metric_type: &'static str,
    uses_snake_case: bool,
    is_cached: bool,
}

/// An attribute as the rules see it.
pub(super) struct Attribute<'a> {
    pub(super) bean: &'a ObjectName<'a>,
    pub(super) name: &'a str,
    pub(super) value: String,
}

/// What all series that a rule gives the same name have in common.
#[derive(Debug, PartialEq)]
pub(super) struct Metric {
    pub(super) name: String,
    pub(super) help: Option<String>,
    pub(super) metric_type: &'static str,
    pub(super) value_factor: f64,
}

/// What a rule makes of an attribute.
pub(super) struct Applied {
    pub(super) metric: Metric,
    pub(super) labels: String,
    /// The text that replaces the attribute's value.
    pub(super) value: Option<String>,
    /// The pattern has matched a part of the value, so another value can give another result.
    pub(super) depends_on_value: bool,
}

/// Why a rule cannot be applied to an attribute.
#[derive(Debug, thiserror::Error)]
pub(super) enum RuleError {
    #[error("rules[{0}]: {1}")]
    Pattern(usize, Box<fancy_regex::Error>),
    #[error("rules[{0}]: {1}")]
    Template(usize, UnknownGroup),
}

impl Rule {
    fn read(node: &Node<'_>) -> Result<Rule, AgentError> {
        node.keys()?;
        let pattern = node.get("pattern");
        let name = node.get("name").text()?;
        let labels = node.get("labels");
        if name.is_some() && !pattern.exists() {
            return Err(node.invalid("a rule with a name needs a pattern"));
        }
        if name.is_none() && (labels.exists() || node.get("help").exists()) {
            return Err(node.invalid("a rule with labels or help needs a name"));
        }
        // As in the agent, the last place where the pattern occurs is the one that counts.
        let regex = Regex::new(&format!("^.*(?:{})", translate(&pattern.text()?.unwrap_or_default())));
        let label = |key: &str| Ok((key.to_owned(), labels.get(key).text()?.unwrap_or_default()));
        Ok(Rule {
            pattern: regex.map_err(|error| pattern.invalid(error))?,
            name,
            help: node.get("help").text()?,
            labels: labels.keys()?.into_iter().map(label).collect::<Result<_, AgentError>>()?,
            value: node.get("value").text()?.filter(|value| !value.is_empty()),
            // The agent also ignores a factor that is not a number.
            value_factor: node.get("valueFactor").text()?.and_then(|factor| factor.parse().ok()).unwrap_or(1.0),
            metric_type: match node.get("type").text()?.as_deref() {
                Some("COUNTER") => "counter",
                Some("GAUGE") => "gauge",
                _ => "untyped",
            },
            uses_snake_case: node.get("attrNameSnakeCase").is_true()?,
            is_cached: node.get("cache").is_true()?,
        })
    }

    fn attribute_name<'a>(&self, attribute: &Attribute<'a>) -> Cow<'a, str> {
        if self.uses_snake_case { snake_case(attribute.name).into() } else { attribute.name.into() }
    }

    /// What follows the MBean in the text that the pattern is matched against.
    fn append_attribute(&self, attribute: &Attribute<'_>, text: &mut String) {
        text.extend([
            &*self.attribute_name(attribute),
            ": ",
            if self.is_cached { CACHED_VALUE } else { &attribute.value },
        ]);
    }
}

/// `domain<key=value, key=value><>`.
pub(super) fn bean_text(bean: &ObjectName<'_>) -> String {
    format!("{}<{}><>", bean.domain, bean.key_list(", "))
}

impl Rules {
    pub(super) fn read(root: &Node<'_>) -> Result<Rules, AgentError> {
        let patterns = |keys: [&str; 2]| -> Result<Option<Vec<Pattern>>, AgentError> {
            let Some(list) = keys.map(|key| root.get(key)).into_iter().find(Node::exists) else { return Ok(None) };
            let parse =
                |item: &Node<'_>| Pattern::parse(&item.text()?.unwrap_or_default()).map_err(|it| item.invalid(it));
            list.items()?.iter().map(parse).collect::<Result<_, _>>().map(Some)
        };
        let rules = root.get("rules");
        // A file without rules has one that takes every default.
        let rules = if rules.exists() { rules.items()? } else { vec![rules] };
        Ok(Rules {
            rules: rules.iter().map(Rule::read).collect::<Result<_, _>>()?,
            included: patterns(["includeObjectNames", "whitelistObjectNames"])?,
            excluded: patterns(["excludeObjectNames", "blacklistObjectNames"])?.unwrap_or_default(),
            included_attributes: read_attributes(&root.get("includeObjectNameAttributes"))?,
            excluded_attributes: read_attributes(&root.get("excludeObjectNameAttributes"))?,
            lowercases_names: root.get("lowercaseOutputName").is_true()?,
            lowercases_labels: root.get("lowercaseOutputLabelNames").is_true()?,
            infers_counters: root.get("inferCounterTypeFromName").is_true()?,
        })
    }

    /// An error for each rule that refers to a group which its pattern lacks.
    pub(super) fn unknown_groups(&self) -> impl Iterator<Item = RuleError> {
        self.rules.iter().enumerate().filter_map(|(index, rule)| {
            let groups = vec![""; rule.pattern.captures_len()];
            let labels = rule.labels.iter().flat_map(|(name, value)| [name, value]);
            let mut templates = [&rule.name, &rule.help, &rule.value].into_iter().flatten().chain(labels);
            let error = templates.find_map(|template| expand(template, &rule.pattern, &groups).err())?;
            Some(RuleError::Template(index, error))
        })
    }

    /// Whether the file's filters let the rules see this attribute.
    pub(super) fn includes(&self, attribute: &Attribute<'_>) -> bool {
        let has_bean = |patterns: &[Pattern]| patterns.iter().any(|pattern| pattern.matches(attribute.bean));
        // The agent takes no wildcards in these lists.
        let has_attribute = |list: &[(Pattern, String)]| {
            list.iter()
                .any(|(bean, name)| name == attribute.name && !bean.has_wildcards() && bean.matches(attribute.bean))
        };
        self.included.as_deref().is_none_or(has_bean)
            && !has_bean(&self.excluded)
            && (self.included_attributes.is_empty() || has_attribute(&self.included_attributes))
            && !has_attribute(&self.excluded_attributes)
    }

    /// The index of the first rule that matches. The rules with `cache: true` before `known_misses` are skipped: they do not
    /// see the value, so they would miss again.
    pub(super) fn find(&self, attribute: &Attribute<'_>, known_misses: usize) -> Result<Option<usize>, RuleError> {
        let mut text = bean_text(attribute.bean);
        let bean_length = text.len();
        for (index, rule) in
            self.rules.iter().enumerate().filter(|(index, rule)| !rule.is_cached || *index >= known_misses)
        {
            text.truncate(bean_length);
            rule.append_attribute(attribute, &mut text);
            if rule.pattern.is_match(text.as_str()).map_err(|error| RuleError::Pattern(index, error.into()))? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// Applies the rule that [`Rules::find`] has returned.
    pub(super) fn apply(&self, index: usize, attribute: &Attribute<'_>) -> Result<Applied, RuleError> {
        let rule = &self.rules[index];
        let mut text = bean_text(attribute.bean);
        rule.append_attribute(attribute, &mut text);
        let captures = rule.pattern.captures(text.as_str()).map_err(|error| RuleError::Pattern(index, error.into()))?;
        let group = |number| captures.as_ref().and_then(|it| it.get(number)).map_or("", |group| group.as_str());
        let groups: Vec<&str> = (0..rule.pattern.captures_len()).map(group).collect();
        let expanded =
            |template: &str| expand(template, &rule.pattern, &groups).map_err(|it| RuleError::Template(index, it));
        let mut labels = BTreeMap::new();
        let mut add_label = |name: &str, value: String| {
            if !name.is_empty() && !value.is_empty() {
                // A colon in a label's name would make Prometheus reject the whole page.
                labels.insert(safe_name(&name.replace(':', "_"), self.lowercases_labels), value);
            }
        };
        for (name, value) in &rule.labels {
            add_label(&expanded(name)?, expanded(value)?);
        }
        let name = match &rule.name {
            Some(name) => expanded(name)?,
            None => {
                let ((_, first_value), others) = attribute.bean.keys.split_first().expect("every MBean has a type");
                others.iter().for_each(|(key, value)| add_label(key, value.to_string()));
                format!("{}_{first_value}_{}", attribute.bean.domain, rule.attribute_name(attribute))
            }
        };
        let name = safe_name(&name, self.lowercases_names);
        let metric_type = if self.infers_counters && name.ends_with("_total") { "counter" } else { rule.metric_type };
        let help = rule.help.as_deref().map(expanded).transpose()?;
        Ok(Applied {
            metric: Metric { name, help, metric_type, value_factor: rule.value_factor },
            labels: label_text(labels.iter().map(|(name, value)| (name.as_str(), value.as_str()))),
            value: rule.value.as_deref().map(expanded).transpose()?,
            depends_on_value: !rule.is_cached
                && groups.len() > 1
                && groups[0].len() + attribute.value.len() >= text.len(),
        })
    }
}

fn read_attributes(node: &Node<'_>) -> Result<Vec<(Pattern, String)>, AgentError> {
    let mut attributes = Vec::new();
    for key in node.keys()? {
        let bean = Pattern::parse(key).map_err(|error| node.invalid(error))?;
        for item in node.get(key).items()? {
            attributes.push((bean.clone(), item.required_text()?));
        }
    }
    Ok(attributes)
}

/// Replaces each run of characters that Prometheus does not allow in a name, or of underscores, with one underscore.
fn safe_name(name: &str, is_lowercase: bool) -> String {
    let mut safe = String::from(if name.starts_with(|c: char| c.is_ascii_digit()) { "_" } else { "" });
    for c in name.chars() {
        if c.is_ascii_alphanumeric() || c == ':' {
            safe.push(if is_lowercase { c.to_ascii_lowercase() } else { c });
        } else if !safe.ends_with('_') {
            safe.push('_');
        }
    }
    safe
}
