// SPDX-License-Identifier: Apache-2.0
/// The bytes of disks: reads, writes, locations, differences and I/O counters.
package io.varve.api.data;
