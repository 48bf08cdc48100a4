// Members that only their own class may change, without the cost of a getter.

/**
 * Declare such a member `readonly`, and give each method that assigns it the parameter `this: Mutable<TheClass>`.
 * The intersection keeps the private members.
 */
export type Mutable<T> = T & { -readonly [Name in keyof T]: T[Name] }
