// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.disk.Owner;

@Doc("A disk of a shared pool that a host has in use.")
public record OwnedDisk(@Doc("The disk's address.") String disk, @JsonUnwrapped Owner owner) {}
