// SPDX-License-Identifier: Apache-2.0

/// What handlers know of a cluster: its members, its quorum, its store and its connections.
package io.varve.ops.cluster;
