//! `kedge delegation-tokens`: Kafka 3.9's `kafka-delegation-tokens.sh`.
//!
//! Dates are those of the machine's time zone, as there.

use std::io::Write;

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use chrono::{DateTime, Local};
use clap::Args;
use kedge_client::admin::{ANY_VERSION, AdminClient, Target, is_not_controller};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
        RenewDelegationTokenRequest, create_delegation_token_request::CreatableRenewers,
        describe_delegation_token_request::DescribeDelegationTokenOwner,
    },
};

use super::{
    Connection, ToolError, acls::principal_parts, block_on, exception, first_conflict, missing_argument, usage,
};

const TOOL: &str = "delegation-tokens";

/// Arguments of `kedge delegation-tokens`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct DelegationTokensArgs {
    #[command(flatten)]
    connection: Connection,
    /// Creates a token.
    #[arg(long)]
    create: bool,
    /// Renews a token, which extends its expiry time.
    #[arg(long)]
    renew: bool,
    /// Expires a token, immediately or after --expiry-time-period.
    #[arg(long)]
    expire: bool,
    /// Lists the tokens that you own, can renew or have permission to describe.
    #[arg(long)]
    describe: bool,
    /// Token owner, such as User:alice. With --describe, it filters the list and can be repeated. With --create, the
    /// default is the authenticated user.
    #[arg(long, value_name = "PRINCIPAL")]
    owner_principal: Vec<String>,
    /// Principal that can renew the new token, in addition to its owner. Can be repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    renewer_principal: Vec<String>,
    /// Maximum lifetime of the new token, in milliseconds. Use -1 for the maximum that the brokers allow.
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    max_life_time_period: Option<i64>,
    /// Time until the renewed token expires, in milliseconds from now. Use -1 for the brokers' default.
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    renew_time_period: Option<i64>,
    /// Time until the token expires, in milliseconds from now. Use -1 to expire it immediately.
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    expiry_time_period: Option<i64>,
    /// HMAC of the token to renew or expire, as printed by --create or --describe.
    #[arg(long, value_name = "HMAC")]
    hmac: Option<String>,
}

/// A token as it is printed.
struct Row {
    token_id: String,
    hmac: Vec<u8>,
    owner: String,
    requester: String,
    renewers: Vec<String>,
    times: [i64; 3],
}

/// Does the one thing that the flags ask for.
pub fn run(args: &DelegationTokensArgs, out: &mut impl Write) -> Result<(), ToolError> {
    args.check()?;
    let mut client = args.connection.required_client(TOOL)?;
    block_on(async {
        if args.create {
            create(args, &mut client, out).await
        } else if args.describe {
            describe(args, &mut client, out).await
        } else {
            change(args, &mut client, out).await
        }
    })
}

async fn create(args: &DelegationTokensArgs, client: &mut AdminClient, out: &mut impl Write) -> Result<(), ToolError> {
    let max_lifetime_ms = args.max_life_time_period.unwrap_or(-1);
    let renewers = principals(&args.renewer_principal)?;
    let shown = texts(&renewers);
    writeln!(out, "Calling create token operation with renewers :{shown} , max-life-time-period :{max_lifetime_ms}")?;
    let owner = principals(&args.owner_principal)?.into_iter().next();
    let renewers = renewers
        .into_iter()
        .map(|(principal_type, principal_name)| CreatableRenewers { principal_type, principal_name });
    let renewers: Vec<_> = renewers.collect();
    let make = |_| CreateDelegationTokenRequest {
        owner_principal_type: owner.as_ref().map(|(owner_type, _)| owner_type.clone()),
        owner_principal_name: owner.as_ref().map(|(_, name)| name.clone()),
        renewers: renewers.clone(),
        max_lifetime_ms,
    };
    let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| is_not_controller(answer.error_code));
    let token = answer.await?;
    check(token.error_code)?;
    writeln!(out, "Created delegation token with tokenId : {}", token.token_id)?;
    let owner = format!("{}:{}", token.principal_type, token.principal_name);
    let requester = match token.token_requester_principal_name.as_str() {
        "" => owner.clone(),
        name => format!("{}:{name}", token.token_requester_principal_type),
    };
    let row = Row {
        token_id: token.token_id,
        hmac: token.hmac.to_vec(),
        owner,
        requester,
        renewers: renewers.iter().map(|it| format!("{}:{}", it.principal_type, it.principal_name)).collect(),
        times: [token.issue_timestamp_ms, token.expiry_timestamp_ms, token.max_timestamp_ms],
    };
    table(&[row], out)
}

async fn describe(
    args: &DelegationTokensArgs,
    client: &mut AdminClient,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let owners = principals(&args.owner_principal)?;
    match owners.is_empty() {
        true => writeln!(out, "Calling describe token operation for current user.")?,
        false => writeln!(out, "Calling describe token operation for owners: {}", texts(&owners))?,
    }
    let owners = owners
        .into_iter()
        .map(|(principal_type, principal_name)| DescribeDelegationTokenOwner { principal_type, principal_name });
    let owners = Some(owners.collect::<Vec<_>>()).filter(|owners| !owners.is_empty());
    let make = |_| DescribeDelegationTokenRequest { owners: owners.clone() };
    let answer = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
    check(answer.error_code)?;
    write!(out, "Total number of tokens : {}", answer.tokens.len())?;
    let rows = answer.tokens.into_iter().map(|token| {
        let owner = format!("{}:{}", token.principal_type, token.principal_name);
        let requester = match token.token_requester_principal_name.as_str() {
            "" => owner.clone(),
            name => format!("{}:{name}", token.token_requester_principal_type),
        };
        Row {
            token_id: token.token_id,
            hmac: token.hmac.to_vec(),
            owner,
            requester,
            renewers: token.renewers.iter().map(|it| format!("{}:{}", it.principal_type, it.principal_name)).collect(),
            times: [token.issue_timestamp, token.expiry_timestamp, token.max_timestamp],
        }
    });
    table(&rows.collect::<Vec<_>>(), out)
}

/// Renews or ends a token.
async fn change(args: &DelegationTokensArgs, client: &mut AdminClient, out: &mut impl Write) -> Result<(), ToolError> {
    let text = args.hmac.as_deref().unwrap_or_default();
    let hmac = BASE64.decode(text).map_err(|error| ToolError(format!("--hmac is not valid Base64: {error}")))?;
    let hmac = bytes::Bytes::from(hmac);
    let (what, error_code, expiry_timestamp_ms) = if args.renew {
        let renew_period_ms = args.renew_time_period.unwrap_or(-1);
        writeln!(out, "Calling renew token operation with hmac :{text} , renew-time-period :{renew_period_ms}")?;
        let make = |_| RenewDelegationTokenRequest { hmac: hmac.clone(), renew_period_ms };
        let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| is_not_controller(answer.error_code));
        let answer = answer.await?;
        ("renew", answer.error_code, answer.expiry_timestamp_ms)
    } else {
        let expiry_time_period_ms = args.expiry_time_period.unwrap_or(-1);
        writeln!(
            out,
            "Calling expire token operation with hmac :{text} , expire-time-period :{expiry_time_period_ms}"
        )?;
        let make = |_| ExpireDelegationTokenRequest { hmac: hmac.clone(), expiry_time_period_ms };
        let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| is_not_controller(answer.error_code));
        let answer = answer.await?;
        ("expire", answer.error_code, answer.expiry_timestamp_ms)
    };
    check(error_code)?;
    Ok(write!(out, "Completed {what} operation. New expiry date : {}", date(expiry_timestamp_ms))?)
}

fn table(rows: &[Row], out: &mut impl Write) -> Result<(), ToolError> {
    let mut line = |it: [&str; 8]| {
        let [id, hmac, owner, requester, renewers, issued, expires, max] = it;
        writeln!(
            out,
            "\n{id:<15} {hmac:<30} {owner:<15} {requester:<15} {renewers:<25} {issued:<15} {expires:<15} {max:<15}"
        )
    };
    line(["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"])?;
    for row in rows {
        let [issued, expires, max] = row.times.map(date);
        let (hmac, renewers) = (BASE64.encode(&row.hmac), format!("[{}]", row.renewers.join(", ")));
        line([&row.token_id, &hmac, &row.owner, &row.requester, &renewers, &issued, &expires, &max])?;
    }
    Ok(())
}

fn date(timestamp_ms: i64) -> String {
    let date = DateTime::from_timestamp_millis(timestamp_ms).unwrap_or_default();
    date.with_timezone(&Local).format("%Y-%m-%dT%H:%M").to_string()
}

fn check(error_code: i16) -> Result<(), ToolError> {
    if ErrorCode(error_code).is_none() { Ok(()) } else { Err(exception(error_code, None)) }
}

type Principal = (String, String);

fn principals(texts: &[String]) -> Result<Vec<Principal>, ToolError> {
    texts.iter().map(|text| principal_parts(text)).collect()
}

/// A list as Java prints it.
fn texts(principals: &[Principal]) -> String {
    let texts = principals.iter().map(|(principal_type, name)| format!("{principal_type}:{name}"));
    format!("[{}]", texts.collect::<Vec<_>>().join(", "))
}

impl DelegationTokensArgs {
    fn check(&self) -> Result<(), ToolError> {
        let actions = [self.create, self.renew, self.expire, self.describe];
        if actions.into_iter().filter(|given| *given).count() != 1 {
            let text = "Command must include exactly one action: --create, --renew, --expire or --describe";
            return Err(usage(TOOL, text));
        }
        let owner = ("owner-principal", !self.owner_principal.is_empty());
        let renewer = ("renewer-principal", !self.renewer_principal.is_empty());
        let max = ("max-life-time-period", self.max_life_time_period.is_some());
        let renew = ("renew-time-period", self.renew_time_period.is_some());
        let expiry = ("expiry-time-period", self.expiry_time_period.is_some());
        let hmac = ("hmac", self.hmac.is_some());
        let config = ("command-config", self.connection.command_config.is_some());
        let mut required = vec![config];
        required.extend(match self {
            Self { create: true, .. } => vec![max],
            Self { renew: true, .. } => vec![hmac, renew],
            Self { expire: true, .. } => vec![hmac, expiry],
            _ => Vec::new(),
        });
        if let Some((flag, _)) = required.into_iter().find(|(_, is_given)| !is_given) {
            return Err(missing_argument(TOOL, flag));
        }
        let conflict = first_conflict(&[
            ("create", self.create, &[hmac, renew, expiry]),
            ("renew", self.renew, &[renewer, max, expiry, owner]),
            ("expire", self.expire, &[max, renew, owner]),
            ("describe", self.describe, &[renew, max, hmac, expiry]),
        ]);
        conflict.map_or(Ok(()), |text| Err(usage(TOOL, text)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{answers, parsed};

    #[test]
    fn flags_that_do_not_fit_together() {
        let lines = [
            "--create --describe",
            "--create --max-life-time-period -1",
            "--create --command-config c",
            "--create --command-config c --max-life-time-period -1 --hmac x",
            "--renew --command-config c --renew-time-period -1",
            "--renew --command-config c --renew-time-period -1 --hmac x --owner-principal User:a",
            "--expire --command-config c --hmac x --expiry-time-period 5",
            "--describe --command-config c --hmac x",
        ];
        let check = |line: &str| parsed::<DelegationTokensArgs>(TOOL, line).check();
        insta::assert_snapshot!(answers(&lines, check));
    }

    #[test]
    fn a_token_is_a_row() {
        let row = Row {
            token_id: "-t_AAAAAAAAAAAAAAAAAAA".to_owned(),
            hmac: vec![1; 64],
            owner: "User:ann".to_owned(),
            requester: "User:bob".to_owned(),
            renewers: vec!["User:eve".to_owned(), "User:joe".to_owned()],
            times: [0, 0, 0],
        };
        let mut out = Vec::new();
        table(&[row], &mut out).unwrap();
        let text = String::from_utf8(out).unwrap();
        insta::assert_snapshot!(text.replace(&date(0), "DATE"));
    }
}
