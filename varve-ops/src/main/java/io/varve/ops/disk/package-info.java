// SPDX-License-Identifier: Apache-2.0
/// Handlers for whole disks, and what deletes of disks and snapshots share.
package io.varve.ops.disk;
