// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Sets which members of a pool count towards a majority.")
public record SetProfile(
    @Doc("The pool.") String pool, @Doc("The members that count.") QuorumProfile profile) {}
