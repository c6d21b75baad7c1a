// SPDX-License-Identifier: Apache-2.0

/// Backups of VM snapshots in a restic repository. See docs/format/backup.md.
package io.varve.backup;
