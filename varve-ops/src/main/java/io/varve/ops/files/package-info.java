// SPDX-License-Identifier: Apache-2.0

/// Reads files from the guest file systems in a snapshot. [io.varve.ops.files.FileHandlers] is the
/// entry point; the package does not depend on the command-line parser or the terminal.
///
/// The host kernel never parses guest data. The snapshot is exported over NBD with a scratch
/// overlay, and user-space programs read the export: e2fsprogs for ext, ntfs-3g for NTFS, and a
/// libguestfs appliance for XFS, Btrfs, FAT and LVM. They need FUSE mounts; a process that may not
/// mount runs them in the [io.varve.ops.files.MountHelper].
package io.varve.ops.files;
