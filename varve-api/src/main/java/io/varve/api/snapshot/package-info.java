// SPDX-License-Identifier: Apache-2.0

/// Snapshots of single disks.
package io.varve.api.snapshot;
