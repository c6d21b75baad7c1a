// SPDX-License-Identifier: Apache-2.0

/// A client of etcd's JSON gateway, and the etcd process of this host. Works with etcd 3.4 and 3.5.
package io.varve.server.etcd;
