//! Request context: the condition key values for one request.

use std::borrow::Cow;
use std::cell::Cell;
use std::net::IpAddr;
use std::rc::Rc;

use types::Timestamp;

use super::key::{Key, KeyName};

/// Value of a condition key. Its type decides which operators can compare it. The `String…`
/// operators compare its text form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ContextValue<'a> {
    Text(Cow<'a, str>),
    Number(i64),
    Bool(bool),
    Time(Timestamp),
    Address(IpAddr),
}

impl<'a> From<&'a str> for ContextValue<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(Cow::Borrowed(text))
    }
}

impl From<String> for ContextValue<'_> {
    fn from(text: String) -> Self {
        Self::Text(Cow::Owned(text))
    }
}

impl From<bool> for ContextValue<'_> {
    fn from(is_so: bool) -> Self {
        Self::Bool(is_so)
    }
}

impl From<i64> for ContextValue<'_> {
    fn from(number: i64) -> Self {
        Self::Number(number)
    }
}

impl From<Timestamp> for ContextValue<'_> {
    fn from(time: Timestamp) -> Self {
        Self::Time(time)
    }
}

impl From<IpAddr> for ContextValue<'_> {
    fn from(address: IpAddr) -> Self {
        // A dual-stack socket reports IPv4 clients with IPv4-mapped IPv6 addresses.
        Self::Address(address.to_canonical())
    }
}

impl<'a> ContextValue<'a> {
    fn read(text: &'a str) -> Self {
        if let Ok(number) = text.parse::<i64>() {
            Self::Number(number)
        } else if let Ok(address) = text.parse::<IpAddr>() {
            address.into()
        } else if let Ok(is_so) = text.parse::<bool>() {
            Self::Bool(is_so)
        } else {
            text.into()
        }
    }

    pub(super) fn text(&self) -> Cow<'_, str> {
        match self {
            Self::Text(text) => Cow::Borrowed(text),
            Self::Number(number) => Cow::Owned(number.to_string()),
            Self::Bool(is_so) => Cow::Borrowed(if *is_so { "true" } else { "false" }),
            Self::Time(time) => Cow::Owned(super::dates::format(*time)),
            Self::Address(address) => Cow::Owned(address.to_string()),
        }
    }
}

/// All values of a condition key in one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ContextValues<'a> {
    One(ContextValue<'a>),
    /// Values of a multivalued key.
    Many(Vec<ContextValue<'a>>),
    /// All tags for a condition key such as `aws:PrincipalTag`. The policy selects one of them by
    /// its tag key.
    Tags(Vec<&'a (String, String)>),
}

/// Remaining budget for evaluating the policies of one request. One unit is about a nanosecond of
/// work.
///
/// In the worst case, the cost of a policy is proportional to its length times the length of the
/// values that it uses: a 20 KiB policy can insert a 14 KiB header a thousand times. The budget
/// prevents such a request from monopolizing the server.
///
/// Clones share one budget.
#[derive(Debug, Clone)]
pub struct Budget(Rc<Cell<usize>>);

impl Budget {
    /// Per-request budget. Sufficient for a user whose policies max out IAM's quotas, given headers
    /// of typical length.
    const OF_REQUEST: usize = 4_000_000;

    /// Extends the budget for a request that affects many resources. An exhausted budget stays
    /// exhausted.
    pub fn add(&self, work: usize) {
        if !self.is_used_up() {
            self.0.set(self.0.get().saturating_add(work));
        }
    }

    fn is_used_up(&self) -> bool {
        self.0.get() == 0
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self(Rc::new(Cell::new(Self::OF_REQUEST)))
    }
}

/// Condition key values for one request. A key that is not set is absent. Conditions distinguish an
/// absent key from an empty value.
#[derive(Debug, Clone, Default)]
pub struct Context<'a> {
    properties: Vec<(KeyName, ContextValues<'a>)>,
    foreign: Vec<(String, Vec<ContextValue<'a>>)>,
    budget: Budget,
}

/// Result of looking up a condition key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum KeyLookup<'c> {
    Absent,
    One(Cow<'c, ContextValue<'c>>),
    Many(&'c [ContextValue<'c>]),
}

impl<'a> Context<'a> {
    pub fn set(&mut self, name: KeyName, context_value: impl Into<ContextValue<'a>>) {
        self.properties.push((name, ContextValues::One(context_value.into())));
    }

    /// Sets the key if `context_value` is `Some`. Otherwise the key stays absent.
    pub fn set_some(&mut self, name: KeyName, context_value: Option<impl Into<ContextValue<'a>>>) {
        if let Some(context_value) = context_value {
            self.set(name, context_value);
        }
    }

    pub fn set_many(
        &mut self,
        name: KeyName,
        properties: impl IntoIterator<Item = impl Into<ContextValue<'a>>>,
    ) {
        self.properties
            .push((name, ContextValues::Many(properties.into_iter().map(Into::into).collect())));
    }

    /// Sets a condition key for a policy simulation. The simulation supplies the values as text, so
    /// their types are inferred.
    pub fn set_texts(&mut self, name: KeyName, texts: &'a [String]) {
        match texts {
            [text] => self.set(name, ContextValue::read(text)),
            texts => self.set_many(name, texts.iter().map(|text| ContextValue::read(text))),
        }
    }

    pub fn set_tags(&mut self, name: KeyName, tags: &'a [(String, String)]) {
        self.set_tag_list(name, tags.iter().collect());
    }

    pub fn set_tag_list(&mut self, name: KeyName, tags: Vec<&'a (String, String)>) {
        self.properties.push((name, ContextValues::Tags(tags)));
    }

    /// Sets a condition key that belongs to another service or to an identity provider.
    pub fn set_foreign(
        &mut self,
        name: &str,
        properties: impl IntoIterator<Item = impl Into<ContextValue<'a>>>,
    ) {
        self.foreign.push((name.to_lowercase(), properties.into_iter().map(Into::into).collect()));
    }

    /// Makes the context use this budget instead of its own.
    #[must_use]
    pub fn within(self, budget: &Budget) -> Self {
        Self { budget: budget.clone(), ..self }
    }

    /// Subtracts the cost of a step from the budget. If this returns `false`, the budget is
    /// exhausted and the caller must skip the step.
    pub(super) fn spend(&self, cost: usize) -> bool {
        self.budget.0.set(self.budget.0.get().saturating_sub(cost));
        !self.budget.is_used_up()
    }

    /// Returns whether steps were skipped because the budget was exhausted. The request must then
    /// be denied, because a skipped step might have found a matching `Deny`.
    pub fn is_exhausted(&self) -> bool {
        self.budget.is_used_up()
    }

    fn named(&self, name: KeyName) -> Option<&ContextValues<'a>> {
        self.properties.iter().find(|(known, _)| *known == name).map(|(_, properties)| properties)
    }

    pub(super) fn find(&self, key: &Key) -> KeyLookup<'_> {
        match key {
            Key::Plain(name) => match self.named(*name) {
                Some(ContextValues::One(context_value)) => {
                    KeyLookup::One(Cow::Borrowed(context_value))
                }
                Some(ContextValues::Many(properties)) => KeyLookup::Many(properties),
                Some(ContextValues::Tags(_)) | None => KeyLookup::Absent,
            },
            Key::Tag(name, tag) => match self.named(*name) {
                Some(ContextValues::Tags(tags)) => {
                    let value =
                        tags.iter().find(|(key, _)| key == tag).map(|(_, value)| value.as_str());
                    value
                        .map_or(KeyLookup::Absent, |value| KeyLookup::One(Cow::Owned(value.into())))
                }
                Some(_) | None => KeyLookup::Absent,
            },
            Key::Foreign(name) => match self
                .foreign
                .iter()
                .find(|(known, _)| known == name)
                .map(|(_, properties)| properties.as_slice())
            {
                Some([context_value]) => KeyLookup::One(Cow::Borrowed(context_value)),
                Some(properties) => KeyLookup::Many(properties),
                None => KeyLookup::Absent,
            },
        }
    }
}
