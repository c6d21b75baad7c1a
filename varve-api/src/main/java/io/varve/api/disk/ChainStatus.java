// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.pool.PoolKind;
import org.jspecify.annotations.Nullable;

@Doc("The backing chain of a disk.")
public record ChainStatus(
    @Doc("The disk, as POOL/NAME.") String disk,
    @Doc("The pool's kind of storage.") PoolKind poolKind,
    @Doc("Its active layer on the server.") String file,
    @Doc("Number of layers.") int depth,
    @Doc("What to do if the chain is too deep.") @Nullable String advice) {}
