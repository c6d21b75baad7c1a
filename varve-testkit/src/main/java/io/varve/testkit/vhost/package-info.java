// SPDX-License-Identifier: Apache-2.0

/// A vhost-user front end and a virtio-blk driver, for testing a back end without a VM. They are
/// written from the specifications and share no constant with the back end.
package io.varve.testkit.vhost;
