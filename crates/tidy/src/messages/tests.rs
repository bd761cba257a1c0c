use super::*;

const CODE: &str = r#"
    //! Keys.
    #[derive(Encode, Decode)]
    pub struct Put {
        /// Name of the key.
        #[n(0)] pub key: String,
        #[n(2)] pub(crate) tags: Map<String, Vec<u8>>,
    }
    #[derive(Encode, Decode)]
    enum Rejected { #[n(0)] #[error("denied")] Denied(#[n(0)] u8), #[n(1)] Full }
    rpc::service! {
        pub trait Keys = 7, client KeysClient, server KeysServer {
            /// Stores a key.
            1 put(Put) -> (), rejects Rejected, from [Gateway];
        }
    }
    #[cfg(test)]
    mod tests { #[derive(Decode)] struct Fake; }
"#;

const FILE: &str = "\
# Header.
api::Put = struct
api::Put.00 = key: String
api::Put.02 = tags: Map<String, Vec<u8>>
api::Rejected = enum
api::Rejected/00 = Denied
api::Rejected/00.00 = u8
api::Rejected/01 = Full
service-7 = Keys
service-7/01 = put
service-7/01.rejection = Rejected
service-7/01.reply = ()
service-7/01.request = Put
";

/// Returns the schema of [`CODE`] after a replacement.
fn edited(old: &str, new: &str) -> Schema {
    assert!(CODE.contains(old), "{old}");
    let mut schema = Schema::new();
    schema::add_items(&mut schema, "api", CODE.replace(old, new).parse().expect("valid tokens"));
    schema
}

#[test]
fn the_schema_has_a_line_for_each_type_member_and_method() {
    assert_eq!(plan_update("# Header.", &edited("", ""), true).as_deref(), Ok(FILE));
    assert_eq!(plan_update(FILE, &edited("denied", "reworded"), false).as_deref(), Ok(FILE));
}

#[test]
fn an_update_refuses_each_kind_of_breaking_change() {
    for (old, new, expected) in [
        ("#[n(0)] pub key: String,", "", "removed: api::Put.00"),
        ("#[n(2)]", "#[n(1)]", "removed: api::Put.02"),
        (", #[n(1)] Full", "", "removed: api::Rejected/01"),
        ("1 put", "2 put", "removed: service-7/01"),
        ("Keys = 7", "Keys = 8", "removed: service-7"),
        ("key: String", "key: u64", "changed: api::Put.00"),
        ("key: String", "owner: String", "changed: api::Put.00"),
        ("pub key", "#[cbor(with = \"hex\")] key", "changed: api::Put.00"),
        ("pub struct", "#[cbor(map)] struct", "changed: api::Put ="),
        ("#[n(0)] u8", "#[n(0)] Put", "changed: api::Rejected/00.00"),
        ("put(Put)", "put(u8)", "changed: service-7/01.request"),
        ("-> ()", "-> u8", "changed: service-7/01.reply"),
        ("rejects Rejected", "rejects Never", "changed: service-7/01.rejection"),
        (">>,", ">>, #[n(3)] default: Vec<Option<u8>>", "new required field: api::Put.03"),
        (">>,", ">>, #[n(1)] #[cbor(default)] size: u8", "new required field: api::Put.01"),
        ("Full", "Full(#[n(0)] u8)", "new required field: api::Rejected/01.00"),
    ] {
        let explanation = plan_update(FILE, &edited(old, new), true).expect_err(expected);
        assert!(explanation.contains(expected), "{expected} is not in: {explanation}");
    }
}

#[test]
fn a_compatible_change_fails_until_an_update_records_it() {
    for (old, new) in [
        (">>,", ">>, #[n(1)] size: Option<u8>"),
        (">>,", ">>, #[n(10)] #[cbor(default)] size: u8"),
        (">>,", ">>, #[n(3)] #[cbor(skip_if = \"is_zero\")] size: u8"),
        ("Full", "Full, #[n(2)] TooLarge { #[n(0)] limit: u8 }"),
        ("[Gateway];", "[Gateway]; 2 get(u8) -> Put, rejects Never, from [];"),
        ("#[cfg(test)]", "#[derive(Decode)] struct Get(#[n(0)] u8); #[cfg(test)]"),
    ] {
        let current = edited(old, new);
        let explanation = plan_update(FILE, &current, false).expect_err(new);
        assert!(explanation.contains("are compatible"), "{explanation}");
        let updated = plan_update(FILE, &current, true).expect(new);
        assert_eq!(plan_update(&updated, &current, false), Ok(updated));
    }
}

#[test]
fn a_retired_number_stays_recorded_and_cannot_be_reused() {
    let file = FILE.replace("= Full", "= retired");
    assert_eq!(plan_update(&file, &edited(", #[n(1)] Full", ""), true).as_ref(), Ok(&file));
    let explanation = plan_update(&file, &edited("Full", "Busy"), true).expect_err("a reuse");
    assert!(explanation.contains("number reused: api::Rejected/01"), "{explanation}");
}
