// SPDX-License-Identifier: Apache-2.0
package io.varve.api.host;

import io.varve.api.Doc;

@Doc("Asks what a host has last reported for its takeover.")
public record ShowTakeoverPlan(@Doc("Its name.") String host) {}
