//! Authentication, authorization and TLS, also during a migration.

mod acls_during_migration;
mod authorizer;
mod kerberos;
mod kernel_tls;
mod password_digests;
mod secured_faults;
mod secured_migration;
mod secured_mixed;
mod secured_sasl;
mod secured_tls;
mod security_page;
mod security_tools;
mod support_bundle;
