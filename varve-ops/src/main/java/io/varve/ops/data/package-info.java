// SPDX-License-Identifier: Apache-2.0
/// Handlers for the bytes of disks: reads, writes, maps, differences and I/O counters.
package io.varve.ops.data;
