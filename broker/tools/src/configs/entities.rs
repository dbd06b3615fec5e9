//! `--entity-name` and `--entity-default`: which stands first counts, since each belongs to an `--entity-type`.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};

const NAME: &str = "entity_name";
const DEFAULT: &str = "entity_default";

/// Names in the order of the command line, an empty one for a default entity.
#[derive(Debug, Default)]
pub(super) struct EntityNames(pub(super) Vec<String>);

impl Args for EntityNames {
    fn augment_args(command: Command) -> Command {
        let name = Arg::new(NAME)
            .long("entity-name")
            .value_name("NAME")
            .action(ArgAction::Append)
            .allow_hyphen_values(true)
            .help("Topic name, broker ID, group, user, client ID or IP address. Give one for each --entity-type");
        // A flag that keeps its place: clap counts places of values only.
        let default = Arg::new(DEFAULT)
            .long("entity-default")
            .action(ArgAction::Append)
            .num_args(0)
            .value_parser(value_parser!(bool))
            .default_missing_value("true")
            .help("Selects the default for all brokers, users, clients or IP addresses, instead of --entity-name");
        command.arg(name).arg(default)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for EntityNames {
    fn from_arg_matches(matches: &ArgMatches) -> Result<EntityNames, Error> {
        let places = |id| matches.indices_of(id).into_iter().flatten();
        let names = matches.get_many::<String>(NAME).into_iter().flatten().cloned();
        let defaults = places(DEFAULT).map(|place| (place, String::new()));
        let mut all: Vec<(usize, String)> = places(NAME).zip(names).chain(defaults).collect();
        all.sort_unstable();
        Ok(EntityNames(all.into_iter().map(|(_, name)| name).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = EntityNames::from_arg_matches(matches)?;
        Ok(())
    }
}
