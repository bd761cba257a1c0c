//! Ozone's native ACLs. The OM reads and sets them through calls with text parameters, like IAM
//! calls.

use bytes::Bytes;
use om_api::{IamCall, IamRejected, IamService};
use ozone_core::messages::namespace::{
    AclChanged, AclFound, AclGrantee, AclInfo, AclObject, AclObjectKind, AclRight, AclScope,
    ChangeAcl, GetAcl, SetAcl,
};
use ozone_core::messages::om::Status;
use rpc::CallError;
use types::{IamErrorCode, IamValue};

use super::call::Command;
use super::refusal::{Refusal, denied, failed};

/// ACL rights, as (right, letter in ACL strings, name in OM responses).
const RIGHTS: [(AclRight, char, &str); 9] = [
    (AclRight::Read, 'r', "READ"),
    (AclRight::Write, 'w', "WRITE"),
    (AclRight::Create, 'c', "CREATE"),
    (AclRight::List, 'l', "LIST"),
    (AclRight::Delete, 'd', "DELETE"),
    (AclRight::ReadAcl, 'x', "READ_ACL"),
    (AclRight::WriteAcl, 'y', "WRITE_ACL"),
    (AclRight::All, 'a', "ALL"),
    (AclRight::None, 'n', "NONE"),
];

impl Command<'_> {
    /// Calls IAM, or another OM service whose parameters are strings.
    pub(super) async fn iam(
        &self,
        service: IamService,
        action: &str,
        parameters: Vec<(String, String)>,
    ) -> Result<IamValue, Refusal> {
        let call = IamCall { by: self.cx.by(), service, action: action.to_owned(), parameters };
        match self.cx.om().iam(self.cx.call(), call).await {
            Ok(value) => Ok(value),
            Err(CallError::Rejected(IamRejected::Denied(why))) => Err(denied(why)),
            Err(CallError::Rejected(IamRejected::Error(error))) => {
                let status = match error.code {
                    IamErrorCode::AccessDenied => Status::PermissionDenied,
                    IamErrorCode::NoSuchEntity if service == IamService::NativeAcl => {
                        Status::KeyNotFound
                    }
                    _ => Status::InvalidRequest,
                };
                Err(Refusal::new(status, error.message))
            }
            Err(error) => Err(failed(&error)),
        }
    }

    pub(super) async fn change_acl(
        &self,
        action: &str,
        request: ChangeAcl,
    ) -> Result<AclChanged, Refusal> {
        self.write_acl(action, &request.object, &[request.entry]).await
    }

    pub(super) async fn set_acl(&self, request: SetAcl) -> Result<AclChanged, Refusal> {
        self.write_acl("SetAcl", &request.object, &request.entries).await
    }

    async fn write_acl(
        &self,
        action: &str,
        object: &AclObject,
        entries: &[AclInfo],
    ) -> Result<AclChanged, Refusal> {
        let mut parameters = vec![("Object".to_owned(), name(object)?)];
        for (number, entry) in (1..).zip(entries) {
            parameters.push((format!("Acl.member.{number}"), to_text(entry)?));
        }
        self.iam(IamService::NativeAcl, action, parameters).await?;
        Ok(AclChanged { response: true })
    }

    pub(super) async fn get_acl(&self, request: &GetAcl) -> Result<AclFound, Refusal> {
        let parameters = vec![("Object".to_owned(), name(&request.object)?)];
        let value = self.iam(IamService::NativeAcl, "GetAcl", parameters).await?;
        let entries = match &value {
            IamValue::List(entries) => entries.iter().filter_map(from_value).collect(),
            _ => Vec::new(),
        };
        Ok(AclFound { entries })
    }
}

/// Formats an object name for OM calls. Prefix names end in a slash.
fn name(object: &AclObject) -> Result<String, Refusal> {
    let path = object.path.trim_start_matches('/');
    let is_prefix = object.kind == AclObjectKind::Prefix as i32;
    let name = if is_prefix && !path.ends_with('/') { format!("{path}/") } else { path.to_owned() };
    if name.is_empty() {
        return Err(Refusal::new(Status::InvalidRequest, "the request does not specify an object"));
    }
    Ok(name)
}

/// Formats an ACL entry for OM calls.
pub(super) fn to_text(entry: &AclInfo) -> Result<String, Refusal> {
    let (kind, name) = match AclGrantee::try_from(entry.grantee) {
        Ok(AclGrantee::User) => ("user", entry.name.as_str()),
        Ok(AclGrantee::Group) => ("group", entry.name.as_str()),
        Ok(AclGrantee::World) => ("world", ""),
        Ok(AclGrantee::Anonymous) => ("anonymous", ""),
        Ok(AclGrantee::ClientIp | AclGrantee::Unspecified) | Err(_) => {
            return Err(Refusal::not_supported("an IP-based ACL entry"));
        }
    };
    let has = |right: AclRight| {
        let bit = right as usize;
        entry.rights.get(bit / 8).is_some_and(|byte| byte & (1 << (bit % 8)) != 0)
    };
    let letters: String =
        RIGHTS.iter().filter(|(right, ..)| has(*right)).map(|(_, letter, _)| *letter).collect();
    let scope = if entry.scope == AclScope::Default as i32 { "DEFAULT" } else { "ACCESS" };
    Ok(format!("{kind}:{name}:{letters}[{scope}]"))
}

fn from_value(value: &IamValue) -> Option<AclInfo> {
    let text = |name| value.get(name).and_then(IamValue::as_text);
    let grantee = match text("type")? {
        "USER" => AclGrantee::User,
        "GROUP" => AclGrantee::Group,
        "WORLD" => AclGrantee::World,
        _ => AclGrantee::Anonymous,
    };
    let mut rights = [0_u8; 2];
    if let Some(IamValue::List(names)) = value.get("aclList") {
        for name in names.iter().filter_map(IamValue::as_text) {
            if let Some((right, ..)) = RIGHTS.iter().find(|(.., known)| *known == name) {
                let bit = *right as usize;
                rights[bit / 8] |= 1 << (bit % 8);
            }
        }
    }
    // Java omits trailing zero bytes of a bit set.
    let length = if rights[1] == 0 { 1 } else { 2 };
    let scope =
        if text("aclScope") == Some("DEFAULT") { AclScope::Default } else { AclScope::Access };
    Some(AclInfo {
        grantee: grantee as i32,
        name: text("name")?.to_owned(),
        rights: Bytes::copy_from_slice(&rights[..length]),
        scope: scope as i32,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_become_texts_and_back() {
        let entry = AclInfo {
            grantee: AclGrantee::User as i32,
            name: "ada".into(),
            rights: Bytes::from_static(&[0b0000_1001]),
            scope: AclScope::Default as i32,
        };
        assert_eq!(to_text(&entry), Ok("user:ada:rl[DEFAULT]".into()));
        let rights = vec![IamValue::from("READ"), IamValue::from("LIST")];
        let value = IamValue::field("type", "USER")
            .with("name", "ada")
            .with("aclScope", "DEFAULT")
            .with("aclList", IamValue::List(rights));
        assert_eq!(from_value(&value), Some(entry));
    }
}
