//! Statement conditions: an operator, a key, and a list of values, at least one of which must
//! match.
//!
//! The rules follow the AWS documentation. An absent key matches no value. A condition on it
//! therefore holds only for a negated operator (`StringNotEquals`) or with `IfExists`. With
//! `ForAllValues`, a condition holds for an absent key or an empty list of values; with
//! `ForAnyValue`, it does not. `IfExists` does not change this.
//!
//! Specification:
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html>
//! - <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-single-vs-multi-valued-context-keys.html>

use std::borrow::Cow;
use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use types::Network;

use super::context::{Context, ContextValue, KeyLookup};
use super::dates;
use super::json::Json;
use super::key::{Key, KeyName};
use super::resource::ArnPattern;
use super::template::{Pattern, Template};
use super::{MalformedPolicy, PolicyKind};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Quantifier {
    None,
    ForAllValues,
    ForAnyValue,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Equal,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl Order {
    fn holds<T: Ord>(self, is: T, wanted: T) -> bool {
        match self {
            Self::Equal => is == wanted,
            Self::Less => is < wanted,
            Self::LessOrEqual => is <= wanted,
            Self::Greater => is > wanted,
            Self::GreaterOrEqual => is >= wanted,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operator {
    StringEquals,
    StringEqualsIgnoreCase,
    StringLike,
    Numeric(Order),
    Date(Order),
    Bool,
    Binary,
    IpAddress,
    Arn,
    Null,
}

/// A condition's values, parsed into the type its operator expects.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ConditionValues {
    Equal(Vec<Template>),
    EqualIgnoreCase(Vec<Template>),
    Like(Vec<Pattern>),
    Number(Order, Vec<Decimal>),
    Date(Order, Vec<i64>),
    Bool(Vec<bool>),
    Binary(Vec<Vec<u8>>),
    Address(Vec<Network>),
    Arn(Vec<ArnPattern>),
    /// `true` requires the key to be absent.
    Null(Vec<bool>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Condition {
    key: Key,
    wanted: ConditionValues,
    is_negated: bool,
    if_exists: bool,
    quantifier: Quantifier,
}

fn operator(text: &str) -> Option<(Quantifier, Operator, bool, bool)> {
    let (quantifier, text) = match text.split_once(':') {
        None => (Quantifier::None, text),
        Some(("ForAllValues", rest)) => (Quantifier::ForAllValues, rest),
        Some(("ForAnyValue", rest)) => (Quantifier::ForAnyValue, rest),
        Some(_) => return None,
    };
    let (base, if_exists) =
        text.strip_suffix("IfExists").map_or((text, false), |base| (base, true));
    let (operator, is_negated) = match base {
        "StringEquals" => (Operator::StringEquals, false),
        "StringNotEquals" => (Operator::StringEquals, true),
        "StringEqualsIgnoreCase" => (Operator::StringEqualsIgnoreCase, false),
        "StringNotEqualsIgnoreCase" => (Operator::StringEqualsIgnoreCase, true),
        "StringLike" => (Operator::StringLike, false),
        "StringNotLike" => (Operator::StringLike, true),
        "NumericEquals" => (Operator::Numeric(Order::Equal), false),
        "NumericNotEquals" => (Operator::Numeric(Order::Equal), true),
        "NumericLessThan" => (Operator::Numeric(Order::Less), false),
        "NumericLessThanEquals" => (Operator::Numeric(Order::LessOrEqual), false),
        "NumericGreaterThan" => (Operator::Numeric(Order::Greater), false),
        "NumericGreaterThanEquals" => (Operator::Numeric(Order::GreaterOrEqual), false),
        "DateEquals" => (Operator::Date(Order::Equal), false),
        "DateNotEquals" => (Operator::Date(Order::Equal), true),
        "DateLessThan" => (Operator::Date(Order::Less), false),
        "DateLessThanEquals" => (Operator::Date(Order::LessOrEqual), false),
        "DateGreaterThan" => (Operator::Date(Order::Greater), false),
        "DateGreaterThanEquals" => (Operator::Date(Order::GreaterOrEqual), false),
        "Bool" => (Operator::Bool, false),
        "BinaryEquals" => (Operator::Binary, false),
        "IpAddress" => (Operator::IpAddress, false),
        "NotIpAddress" => (Operator::IpAddress, true),
        "ArnEquals" | "ArnLike" => (Operator::Arn, false),
        "ArnNotEquals" | "ArnNotLike" => (Operator::Arn, true),
        "Null" if !if_exists && quantifier == Quantifier::None => (Operator::Null, false),
        _ => return None,
    };
    Some((quantifier, operator, is_negated, if_exists))
}

/// Parses a statement's conditions, all of which must hold.
pub(super) fn parse(
    value: &Json,
    has_variables: bool,
    kind: PolicyKind,
) -> Result<Vec<Condition>, MalformedPolicy> {
    let Json::Object(operators) = value else { return Err(MalformedPolicy::Form("Condition")) };
    let mut conditions = Vec::new();
    for (name, keys) in operators {
        let (quantifier, operator, is_negated, if_exists) =
            operator(name).ok_or_else(|| MalformedPolicy::Operator(name.clone()))?;
        let Json::Object(keys) = keys else { return Err(MalformedPolicy::Form("Condition")) };
        let from = conditions.len();
        for (key_text, values) in keys {
            let key = Key::parse(key_text).filter(|key| kind.knows(key));
            let key = key.ok_or_else(|| MalformedPolicy::ConditionKey(key_text.clone()))?;
            // Reject a key that appears twice with different capitalization. Someone reviewing the
            // policy would probably notice only one of the two conditions.
            let is_repeated =
                conditions.iter().skip(from).any(|known: &Condition| known.key == key);
            if is_repeated {
                return Err(MalformedPolicy::ConditionKey(key_text.clone()));
            }
            let wanted = ConditionValues::parse(
                operator,
                &super::parse::texts(values, "Condition")?,
                has_variables,
            )?;
            conditions.push(Condition { key, wanted, is_negated, if_exists, quantifier });
        }
    }
    Ok(conditions)
}

impl ConditionValues {
    fn parse(
        operator: Operator,
        values: &[String],
        has_variables: bool,
    ) -> Result<Self, MalformedPolicy> {
        fn each<T>(
            values: &[String],
            read: impl Fn(&str) -> Option<T>,
        ) -> Result<Vec<T>, MalformedPolicy> {
            values
                .iter()
                .map(|value| read(value).ok_or_else(|| MalformedPolicy::Value(value.clone())))
                .collect()
        }
        let templates = || {
            values
                .iter()
                .map(|value| Template::parse(value, has_variables))
                .collect::<Result<_, _>>()
        };
        Ok(match operator {
            Operator::StringEquals => Self::Equal(templates()?),
            Operator::StringEqualsIgnoreCase => Self::EqualIgnoreCase(templates()?),
            Operator::StringLike => Self::Like(
                values
                    .iter()
                    .map(|value| Pattern::parse(value, has_variables))
                    .collect::<Result<_, _>>()?,
            ),
            Operator::Numeric(order) => Self::Number(order, each(values, Decimal::parse)?),
            Operator::Date(order) => Self::Date(order, each(values, dates::parse)?),
            Operator::Bool => Self::Bool(each(values, truth)?),
            Operator::Binary => Self::Binary(each(values, |value| STANDARD.decode(value).ok())?),
            Operator::IpAddress => Self::Address(each(values, Network::parse)?),
            Operator::Arn => Self::Arn(
                values
                    .iter()
                    .map(|value| ArnPattern::parse(value, has_variables))
                    .collect::<Result<_, _>>()?,
            ),
            Operator::Null => Self::Null(each(values, truth)?),
        })
    }

    fn len(&self) -> usize {
        match self {
            Self::Equal(values) | Self::EqualIgnoreCase(values) => values.len(),
            Self::Like(patterns) => patterns.len(),
            Self::Number(_, values) => values.len(),
            Self::Date(_, values) => values.len(),
            Self::Bool(values) | Self::Null(values) => values.len(),
            Self::Binary(values) => values.len(),
            Self::Address(networks) => networks.len(),
            Self::Arn(patterns) => patterns.len(),
        }
    }

    /// Returns whether any value matches.
    fn fits(&self, context_value: &ContextValue<'_>, context: &Context<'_>) -> bool {
        let length = if let ContextValue::Text(text) = context_value { text.len() } else { 0 };
        if !context.spend(length + VALUE * self.len()) {
            return false;
        }
        match self {
            Self::Equal(values) => {
                let text = context_value.text();
                values.iter().any(|value| value.resolve(context).is_some_and(|value| value == text))
            }
            Self::EqualIgnoreCase(values) => {
                let text = context_value.text().to_lowercase();
                let is_equal = |value: &str| {
                    context.spend(LOWERCASE * value.len()) && value.to_lowercase() == text
                };
                values
                    .iter()
                    .any(|value| value.resolve(context).is_some_and(|value| is_equal(&value)))
            }
            Self::Like(patterns) => {
                let text = context_value.text();
                patterns.iter().any(|pattern| pattern.matches(&text, context))
            }
            Self::Number(order, values) => number(context_value)
                .is_some_and(|number| values.iter().any(|wanted| order.holds(number, *wanted))),
            Self::Date(order, values) => date(context_value)
                .is_some_and(|date| values.iter().any(|wanted| order.holds(date, *wanted))),
            Self::Bool(values) => match context_value {
                ContextValue::Bool(is_so) => values.contains(is_so),
                _ => truth(&context_value.text()).is_some_and(|is_so| values.contains(&is_so)),
            },
            Self::Binary(values) => STANDARD
                .decode(context_value.text().as_bytes())
                .is_ok_and(|bytes| values.contains(&bytes)),
            Self::Address(networks) => address(context_value)
                .is_some_and(|address| networks.iter().any(|network| network.contains(address))),
            Self::Arn(patterns) => {
                let text = context_value.text();
                patterns.iter().any(|pattern| pattern.matches(&text, context))
            }
            // `Condition::holds` handles `Null`, because it applies to the key and not its values.
            Self::Null(_) => false,
        }
    }
}

/// Cost of comparing with one value, in units of [`Context::spend`].
const VALUE: usize = 8;
/// Cost of converting one byte to lower case.
const LOWERCASE: usize = 4;

fn truth(text: &str) -> Option<bool> {
    match text {
        _ if text.eq_ignore_ascii_case("true") => Some(true),
        _ if text.eq_ignore_ascii_case("false") => Some(false),
        _ => None,
    }
}

fn number(context_value: &ContextValue<'_>) -> Option<Decimal> {
    match context_value {
        ContextValue::Number(number) => Some(Decimal::from(*number)),
        ContextValue::Text(text) => Decimal::parse(text),
        ContextValue::Bool(_) | ContextValue::Time(_) | ContextValue::Address(_) => None,
    }
}

fn date(context_value: &ContextValue<'_>) -> Option<i64> {
    match context_value {
        ContextValue::Time(time) => i64::try_from(time.0).ok(),
        ContextValue::Number(seconds) => seconds.checked_mul(1000),
        ContextValue::Text(text) => dates::parse(text),
        ContextValue::Bool(_) | ContextValue::Address(_) => None,
    }
}

fn address(context_value: &ContextValue<'_>) -> Option<IpAddr> {
    match context_value {
        ContextValue::Address(address) => Some(*address),
        ContextValue::Text(text) => text.parse().ok(),
        ContextValue::Number(_) | ContextValue::Bool(_) | ContextValue::Time(_) => None,
    }
}

impl Condition {
    pub(super) fn holds(&self, context: &Context<'_>) -> bool {
        let found = context.find(&self.key);
        if let ConditionValues::Null(values) = &self.wanted {
            let is_absent = match &found {
                KeyLookup::Absent => true,
                KeyLookup::Many(properties) => properties.is_empty(),
                KeyLookup::One(_) => false,
            };
            return values.contains(&is_absent);
        }
        let properties: &[ContextValue<'_>] = match &found {
            KeyLookup::Absent => &[],
            KeyLookup::One(Cow::Borrowed(context_value)) => std::slice::from_ref(*context_value),
            KeyLookup::One(Cow::Owned(context_value)) => std::slice::from_ref(context_value),
            KeyLookup::Many(properties) => properties,
        };
        let fits = |context_value: &ContextValue<'_>| self.wanted.fits(context_value, context);
        match self.quantifier {
            Quantifier::ForAllValues => {
                properties.iter().all(|context_value| fits(context_value) != self.is_negated)
            }
            Quantifier::ForAnyValue => {
                properties.iter().any(|context_value| fits(context_value) != self.is_negated)
            }
            Quantifier::None if properties.is_empty() => self.if_exists || self.is_negated,
            // Without a quantifier, a multivalued key matches if any of its values does.
            Quantifier::None => properties.iter().any(fits) != self.is_negated,
        }
    }

    pub(super) fn looks_at(&self, name: KeyName) -> bool {
        match &self.key {
            Key::Plain(known) | Key::Tag(known, _) => *known == name,
            Key::Foreign(_) => false,
        }
    }

    /// Returns whether this condition limits a statement to a fixed set of callers, so that S3 does
    /// not consider the statement public. This requires a key that identifies the origin of a
    /// request, and values without wildcards or variables.
    pub(super) fn narrows_to_a_fixed_set(&self) -> bool {
        let Key::Plain(name) = &self.key else { return false };
        let tells_where_from = matches!(
            name,
            KeyName::SourceArn
                | KeyName::SourceVpc
                | KeyName::SourceVpce
                | KeyName::SourceOwner
                | KeyName::SourceAccount
                | KeyName::SourceIp
                | KeyName::PrincipalArn
                | KeyName::PrincipalAccount
                | KeyName::PrincipalOrgId
                | KeyName::UserId
                | KeyName::ServerSideEncryptionKmsKeyId
                | KeyName::DataAccessPointArn
                | KeyName::DataAccessPointAccount
        );
        if !tells_where_from
            || self.is_negated
            || self.if_exists
            || self.quantifier == Quantifier::ForAllValues
        {
            return false;
        }
        match &self.wanted {
            ConditionValues::Equal(values) | ConditionValues::EqualIgnoreCase(values) => {
                values.iter().all(|value| value.fixed().is_some())
            }
            // `AROA…:*` also counts as a fixed set of callers, because it matches only one role's
            // sessions.
            ConditionValues::Like(patterns) if *name == KeyName::UserId => {
                patterns.iter().all(Pattern::is_sessions_of_one_role)
            }
            ConditionValues::Like(patterns) => {
                patterns.iter().all(|pattern| pattern.fixed().is_some())
            }
            ConditionValues::Arn(patterns) => patterns.iter().all(ArnPattern::is_fixed),
            ConditionValues::Address(networks) => {
                networks.iter().all(|network| !network.is_very_broad())
            }
            ConditionValues::Number(..)
            | ConditionValues::Date(..)
            | ConditionValues::Bool(_)
            | ConditionValues::Binary(_)
            | ConditionValues::Null(_) => false,
        }
    }
}

/// A fixed-point number with nine decimal places.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Decimal(i128);

const BILLION: i128 = 1_000_000_000;

impl From<i64> for Decimal {
    fn from(number: i64) -> Self {
        Self(i128::from(number) * BILLION)
    }
}

impl Decimal {
    fn parse(text: &str) -> Option<Self> {
        let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
        let (whole, fraction) =
            digits.split_once('.').map_or((digits, "0"), |(whole, fraction)| (whole, fraction));
        let is_number = |text: &str, max: usize| {
            !text.is_empty() && text.len() <= max && text.bytes().all(|byte| byte.is_ascii_digit())
        };
        if !is_number(whole, 20) || !is_number(fraction, 9) {
            return None;
        }
        let billionths: i128 = format!("{fraction:0<9}").parse().ok()?;
        Some(Self(sign * (whole.parse::<i128>().ok()? * BILLION + billionths)))
    }
}
