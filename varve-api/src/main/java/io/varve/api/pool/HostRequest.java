// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Names a host of a pool.")
public record HostRequest(@Doc("The pool.") String pool, @Doc("The host's name.") String host) {}
