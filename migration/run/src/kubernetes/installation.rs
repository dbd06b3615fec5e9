//! Copies Kedge from its image to a broker's volume. The copy has its own C library and loader, so it runs in any image.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use kedge_plan::world::Failure;

use super::{kubectl::Shell, template::KEDGE_IN_IMAGE};
use crate::protocol::{BINARY_VARIABLE, VERSION};

const WRAPPER: &str = "kedge.sh";
/// Prints `installed`, the log directory that would contain the copy, or nothing.
const LOOK: &str = r#"if KEDGE_RUN_BINARY= "$1" --version >/dev/null 2>&1; then echo installed; exit; fi
dir=$1
while [ -n "$dir" ]; do
    if [ -e "$dir/meta.properties" ]; then echo "$dir"; exit; fi
    dir=${dir%/*}
done"#;
/// A stream of `kubectl exec` can end early without an error.
const WRITE: &str = r#"mkdir -p "${1%/*}"
trap 'rm -f "$1.$$"' EXIT
head -c "$2" >"$1.$$"
[ $(wc -c <"$1.$$") -eq "$2" ]
chmod 755 "$1.$$"
sync "$1.$$"
mv -f "$1.$$" "$1"
sync "${1%/*}""#;

/// The files, by name.
pub(super) struct Installation(BTreeMap<String, Bytes>);

/// The program that starts the copy.
pub(super) fn path(directory: &Path) -> PathBuf {
    path_of_version(directory, VERSION)
}

pub(crate) fn path_of_version(directory: &Path, version: &str) -> PathBuf {
    directory.join(format!("kedge-{version}")).join(WRAPPER)
}

pub(super) fn is_missing(broker: &Shell<'_>, directory: &Path) -> Result<bool, Failure> {
    match broker.text(LOOK, &[&path(directory).to_string_lossy()])?.as_str() {
        "installed" => Ok(false),
        "" => Ok(true),
        log_dir => Err(Failure::Failed(format!(
            "{} is inside the log directory {log_dir}, where Kafka accepts only partitions. Set directory in the inventory to \
             another place on a volume claim. If there is none, follow docs/kubernetes.md.",
            directory.display()
        ))),
    }
}

impl Installation {
    pub(super) fn read(image: &Shell<'_>) -> Result<Installation, Failure> {
        let libraries = image.text(r#"LD_TRACE_LOADED_OBJECTS=1 "$1""#, &[KEDGE_IN_IMAGE])?;
        let mut files = BTreeMap::new();
        for file in libraries.split_whitespace().filter(|word| word.starts_with('/')).chain([KEDGE_IN_IMAGE]) {
            let output = Bytes::from(image.bytes(r#"cat "$1"; printf complete"#, &[file], Bytes::new())?);
            let content = output
                .strip_suffix(b"complete")
                .ok_or_else(|| Failure::Failed(format!("kubectl exec has returned only a part of {file}.")))?;
            let name = file.rsplit('/').next().expect("there is always a last part");
            files.insert(if name.starts_with("ld") { "ld.so" } else { name }.to_owned(), output.slice_ref(content));
        }
        Ok(Installation(files))
    }

    pub(super) fn write(&self, broker: &Shell<'_>, directory: &Path) -> Result<(), Failure> {
        let wrapper = format!(
            "#!/bin/sh\n[ -z \"${BINARY_VARIABLE}\" ] || exec \"${BINARY_VARIABLE}\" \"$@\"\n\
             exec \"${{0%/*}}/ld.so\" --library-path \"${{0%/*}}\" \"${{0%/*}}/kedge\" \"$@\"\n"
        );
        let files = self.0.iter().map(|(name, content)| (name.as_str(), content.clone()));
        // The wrapper comes last, because it marks the copy as complete.
        for (name, content) in files.chain([(WRAPPER, wrapper.into())]) {
            let target = path(directory).with_file_name(name);
            broker.bytes(WRITE, &[&target.to_string_lossy(), &content.len().to_string()], content)?;
        }
        Ok(())
    }
}
