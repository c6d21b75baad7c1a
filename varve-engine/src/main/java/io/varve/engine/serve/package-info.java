// SPDX-License-Identifier: Apache-2.0

/// The port for Varve's own server, which has disks open for its clients while operations of any
/// program take snapshots of them and merge what lies beneath.
///
/// ```
/// DiskHost     what an engine offers to the server
///   HeldDisk   a disk that a client has open
/// ```
package io.varve.engine.serve;
