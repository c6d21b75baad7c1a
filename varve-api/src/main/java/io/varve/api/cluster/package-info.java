// SPDX-License-Identifier: Apache-2.0

/// The operations that set up a cluster and show its members.
package io.varve.api.cluster;
