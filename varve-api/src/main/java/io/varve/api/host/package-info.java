// SPDX-License-Identifier: Apache-2.0

/// Operations on the hosts of a cluster.
package io.varve.api.host;
