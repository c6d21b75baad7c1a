// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("Takes a pool out of its cluster.")
public record UnsharePool(@Doc("The pool.") String pool) {}
