/**
 * A result that also fits where the caller expects `void`, as in `useEffect(() => copy.edit(…))`. TypeScript infers
 * `Expected` from the call's context. A plain `Result & void` would be narrowed to `never` by `if` and `?.`.
 *
 * Give the method a second overload that returns `Result`, so that subclasses and mocks can return that.
 */
export type Ignorable<Result, Expected> =
    unknown extends Expected ? Result : void extends Expected ? Result&Expected : Result;
