// SPDX-License-Identifier: Apache-2.0

/// The vhost-user-blk back end.
package io.varve.vhost;
