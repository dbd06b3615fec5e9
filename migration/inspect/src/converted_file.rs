//! Gives the KM codes to what a converted properties file leaves to the operator. Pure.

use kedge_config::kraft::Review;
use kedge_migration::{codes, readiness::Problem};

/// The problems that Apache Kafka 4 would have with the file.
pub fn problems(review: Review) -> Vec<Problem> {
    let mut problems = vec![
        Problem::new(codes::FILE_PLUGIN_CLASSES, review.plugin_classes.iter().map(ToString::to_string)),
        Problem::new(codes::FILE_OAUTH_REQUIREMENTS, review.oauth_requirements),
        Problem::new(codes::FILE_LOST_SETTINGS, review.lost_settings),
        Problem::new(codes::FILE_REJECTED_VALUES, review.rejected_values),
    ];
    problems.retain(|problem| problem.count > 0);
    problems
}
