// SPDX-License-Identifier: Apache-2.0

/// The handlers of repositories and backups.
package io.varve.ops.backup;
