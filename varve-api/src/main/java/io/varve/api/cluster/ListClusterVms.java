// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;

@Doc("Asks for the cluster's records of VMs.")
public record ListClusterVms() {}
