// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

public record EndMaintenance(String host) {}
