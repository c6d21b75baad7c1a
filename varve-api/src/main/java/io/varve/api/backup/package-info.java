// SPDX-License-Identifier: Apache-2.0

/// Backup repositories, and the backups in them.
package io.varve.api.backup;
