// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("Asks a host to add a pool from the cluster's list.")
public record JoinPool(@Doc("The pool's id.") String id) {}
