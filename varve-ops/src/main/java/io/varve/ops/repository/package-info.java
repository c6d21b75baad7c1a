// SPDX-License-Identifier: Apache-2.0

/// Access to the backup repositories of a home, for the handlers that read or write backups.
package io.varve.ops.repository;
