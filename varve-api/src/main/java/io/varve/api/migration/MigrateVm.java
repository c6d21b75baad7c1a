// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;

public record MigrateVm(String vm, @Doc("The name of the target host.") String host) {}
