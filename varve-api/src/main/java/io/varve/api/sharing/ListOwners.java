// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("Lists the disks of shared pools that a host has in use.")
public record ListOwners() {}
