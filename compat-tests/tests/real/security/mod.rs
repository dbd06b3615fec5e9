//! Authentication, authorization and TLS, also during a migration.

mod authorizer;
mod kerberos;
mod kernel_tls;
mod password_digests;
mod rights_while_moving;
mod secured_faults;
mod secured_mixed;
mod secured_move;
mod secured_sasl;
mod secured_tls;
mod security_page;
mod security_tools;
