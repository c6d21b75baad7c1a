// SPDX-License-Identifier: Apache-2.0

/// The disks that the server has open, independent of protocols. [DiskService] is the entry point
/// for front ends, the API and the engine.
package io.varve.server.disk;
