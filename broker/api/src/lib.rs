//! A broker's request handlers.
//!
//! To follow a request, begin with [`handlers`], which has one file per Kafka API. `kedge_net` reads the request and selects the handler
//! by API key and version. The handler answers it using [`services`], which do not depend on the kind of metadata store.
//!
//! [`settings`] derives the settings of each part of a node from its properties file. [`descriptors`] and [`memory`] share out its file
//! descriptors and its memory.

pub mod descriptors;
pub mod handlers;
pub mod memory;
pub mod services;
pub mod settings;
