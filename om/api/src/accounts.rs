//! Runtime account management and account-wide settings.

use bucket_config::PublicAccessBlock;
use minicbor::{Decode, Encode};
use om_types::{AccountResource, Denied};
use types::VolumeName;

use crate::{DisplayUser, EnsureUserRejected, KeyPair, Requester, UserInfo};

/// Creates a new account.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreateAccount {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub user: DisplayUser,
    #[n(2)]
    pub email: Option<String>,
    #[n(3)]
    pub is_admin: bool,
    /// Volume for the account's buckets. It cannot be changed later. `None` means `s3v`.
    #[n(4)]
    pub volume: Option<VolumeName>,
    /// Generates a key pair for the account. To use an existing pair, import it afterwards.
    #[n(5)]
    pub generates_key_pair: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CreatedAccount {
    #[n(0)]
    pub account: UserInfo,
    /// The generated key pair, which is returned only once. `None` if the request did not ask for
    /// one.
    #[n(1)]
    pub pair: Option<KeyPair>,
}

/// Changes an account. Fields that are `None` stay unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UpdateAccount {
    #[n(0)]
    pub by: Requester,
    /// Account number or id.
    #[n(1)]
    pub account: String,
    #[n(2)]
    pub display_name: Option<String>,
    /// An empty string removes the existing address.
    #[n(3)]
    pub email: Option<String>,
    #[n(4)]
    pub is_admin: Option<bool>,
}

/// Deletes an account together with its keys, sessions and tokens. The account must not own
/// anything else.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DeleteAccount {
    #[n(0)]
    pub by: Requester,
    /// Account number or id.
    #[n(1)]
    pub account: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error)]
pub enum AccountRejected {
    #[n(0)]
    #[error(transparent)]
    Denied(#[n(0)] Denied),
    #[n(1)]
    #[error("no such account")]
    NoSuchAccount,
    /// The requested attributes are invalid or already taken.
    #[n(2)]
    #[error(transparent)]
    Invalid(#[n(0)] EnsureUserRejected),
    #[n(3)]
    #[error("no other cluster administrator has an access key")]
    LastAdministrator,
    #[n(4)]
    #[error("the account still has {0}")]
    Has(#[n(0)] AccountResource),
    #[n(5)]
    #[error("the account already exists")]
    Exists,
}

/// The names that identify an account.
pub(crate) struct AccountNames<'a> {
    pub(crate) user: &'a DisplayUser,
    pub(crate) email: Option<&'a str>,
    pub(crate) volume: Option<&'a VolumeName>,
}

impl AccountNames<'_> {
    /// Checks the names. Ids must not contain NUL, which terminates them in the OM's tables, and
    /// they must be readable in logs.
    pub(crate) fn check(&self) -> Result<(), EnsureUserRejected> {
        let is_graphic = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
        let is_number =
            |text: &str| text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
        let id = &self.user.id.0;
        if !is_text(id, 255) || !is_graphic(id) {
            return invalid("user id: must have 1 to 255 visible ASCII characters");
        }
        // Account numbers have 12 digits. An id must not look like the number of another account.
        if is_number(id) {
            return invalid(
                "user id: must not be a 12-digit number (reserved for account numbers)",
            );
        }
        check_display_name(&self.user.display_name)?;
        self.email.map_or(Ok(()), check_email)?;
        // In an ARN, a volume can take the place of the AWS account number, so the two must be
        // distinguishable.
        if self.volume.is_some_and(|volume| is_number(volume.as_str())) {
            return invalid("volume: must not be a 12-digit number (reserved for account numbers)");
        }
        Ok(())
    }
}

fn is_text(text: &str, max: usize) -> bool {
    !text.is_empty() && text.len() <= max && !text.chars().any(char::is_control)
}

fn invalid(what: &str) -> Result<(), EnsureUserRejected> {
    Err(EnsureUserRejected::Invalid(what.to_owned()))
}

fn check_display_name(name: &str) -> Result<(), EnsureUserRejected> {
    if is_text(name, 255) { Ok(()) } else { invalid("display name: must have 1 to 255 characters") }
}

fn check_email(email: &str) -> Result<(), EnsureUserRejected> {
    if is_text(email, 254) && email.contains('@') { Ok(()) } else { invalid("e-mail address") }
}

/// Names that audit logs use for requesters without an account.
const RESERVED: [&str; 3] = ["anonymous", "system", "log-delivery"];

impl CreateAccount {
    /// Applies the same name validation as for accounts in the configuration file, and also checks
    /// that the id is usable in policies and paths.
    pub fn check(&self) -> Result<(), AccountRejected> {
        let id = &self.user.id.0;
        let is_plain =
            id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@+=,".contains(&byte));
        if !is_plain || RESERVED.contains(&id.to_ascii_lowercase().as_str()) {
            let what = "account id: may contain only letters, digits and - _ . @ + = , and must \
                not be anonymous, system or log-delivery";
            return Err(AccountRejected::Invalid(EnsureUserRejected::Invalid(what.to_owned())));
        }
        let names = AccountNames {
            user: &self.user,
            email: self.email.as_deref(),
            volume: self.volume.as_ref(),
        };
        names.check().map_err(AccountRejected::Invalid)
    }
}

impl UpdateAccount {
    pub fn check(&self) -> Result<(), AccountRejected> {
        let email = self.email.as_deref().filter(|email| !email.is_empty());
        let display_name = self.display_name.as_deref().map_or(Ok(()), check_display_name);
        let checked = display_name.and_then(|()| email.map_or(Ok(()), check_email));
        checked.map_err(AccountRejected::Invalid)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GetAccountBlock {
    #[n(0)]
    pub by: Requester,
    /// Account number or id.
    #[n(1)]
    pub account: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SetAccountBlock {
    #[n(0)]
    pub by: Requester,
    #[n(1)]
    pub account: String,
    /// `None` removes the public access block.
    #[n(2)]
    pub block: Option<PublicAccessBlock>,
}
