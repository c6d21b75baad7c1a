// SPDX-License-Identifier: Apache-2.0

/// Backup repositories. They are stored in the home, and used as destinations of replication.
package io.varve.ops.backup;
