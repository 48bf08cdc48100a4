// Derives small programs from a release's declarations: one for each way in which a program can depend on an export.

import type { Signature, Symbol as Name, Type, TypeChecker } from 'typescript'
import { ts } from './edits.js'

/** The code is one line. */
export type Probe = readonly [name: string, code: string]

/** How the probes refer to a value or a type, as it was released and as the checked build has it. */
export interface Pair {
  readonly was: string
  readonly now: string
}

export const PRELUDE = [
  'declare function some<T>(): T',
  'declare function wrap<A extends unknown[], R>(inner: (...args: A) => R): (...args: A) => R',
  'type Sample = { field: string }',
].join('; ')

const map = ({ was, now }: Pair, change: (text: string) => string): Pair => ({ was: change(was), now: change(now) })
const reads = ({ was, now }: Pair): string => `const _: ${was} = some<${now}>()`
const writes = ({ was, now }: Pair): string => `const _: ${now} = some<${was}>()`

export class Probes {
  constructor(readonly checker: TypeChecker) {}

  *ofExport(symbol: Name, name: string, pair: Pair): Iterable<Probe> {
    if (symbol.flags & ts.SymbolFlags.Value) yield* this.#ofValue(symbol, name, pair)
    if (!(symbol.flags & ts.SymbolFlags.Type)) return
    const parameters = ts.getEffectiveTypeParameterDeclarations(symbol.declarations![0] as never)
    if (parameters.every(parameter => parameter.default)) yield* this.#ofType(symbol, name, pair)
    if (parameters.length === 0) return
    const applied = (text: string): string => `${text}<${parameters.map(() => 'Sample').join(', ')}>`
    yield* this.#ofType(symbol, applied(name), map(pair, applied))
  }

  *#ofValue(symbol: Name, name: string, pair: Pair): Iterable<Probe> {
    const type = this.checker.getTypeOfSymbol(symbol)
    const types = map(pair, text => `(typeof ${text})`)
    yield [`${name} > exists`, `void ${pair.now}`]
    if (!(symbol.flags & ts.SymbolFlags.Class)) return yield* this.#ofUse(type, name, types)
    const args = `ConstructorParameters<${types.was}>`
    yield [`${name} > constructed`, `new ${pair.now}(...some<${args}>())`]
    yield [`${name} > extended`, `abstract class _ extends ${pair.now} {}`]
    yield* this.#ofCallbacks(type.getConstructSignatures().at(-1)!, name, `new ${pair.now}`, args)
    yield* this.#ofMembers(type, name, types, `${pair.now} { static`)
  }

  *#ofType(symbol: Name, name: string, pair: Pair): Iterable<Probe> {
    const type = this.checker.getDeclaredTypeOfSymbol(symbol)
    const isClass = (symbol.flags & ts.SymbolFlags.Class) !== 0
    yield [`${name} > type read`, reads(pair)]
    yield [`${name} > type implemented`, writes(pair)]
    yield* this.#ofMembers(type, name, pair, isClass ? `${pair.now} {` : undefined)
  }

  /** @param subclass the text between `extends` and `override`, if the members belong to a class */
  *#ofMembers(owner: Type, ownerName: string, pair: Pair, subclass?: string): Iterable<Probe> {
    for (const member of this.#membersOf(owner)) {
      const [name, key] = [`${ownerName}.${member.name}`, JSON.stringify(member.name)]
      const modifiers = member.declarations?.[0] ? ts.getCombinedModifierFlags(member.declarations[0]) : 0
      if (modifiers & ts.ModifierFlags.Protected) {
        yield [`${name} > inherited`, `abstract class _ extends ${subclass} _ = () => this.${member.name} }`]
      }
      if (modifiers & ts.ModifierFlags.NonPublicAccessibilityModifier) continue
      const types = map(pair, text => `${text}[${key}]`)
      yield* this.#ofUse(this.checker.getTypeOfSymbol(member), name, types)
      if (!(member.flags & ts.SymbolFlags.Method)) {
        if (subclass === undefined) yield [`${name} > given`, writes(types)]
        if (modifiers & ts.ModifierFlags.Readonly) continue
        yield [`${name} > assigned`, `some<${pair.now}>()[${key}] = some<never>()`]
      } else if (subclass !== undefined) {
        yield [`${name} > overridden`, `abstract class _ extends ${subclass} override ${key} = some<${types.was}>() }`]
      }
    }
  }

  *#ofUse(type: Type, name: string, types: Pair): Iterable<Probe> {
    yield [`${name} > read`, reads(types)]
    // Parameters and ReturnType see only the last overload.
    const signature = type.getNonNullableType().getCallSignatures().at(-1)
    if (signature === undefined) return
    const callee = map(types, text => `NonNullable<${text}>`)
    const args = map(callee, text => `Parameters<${text}>`)
    const call = `some<${callee.now}>()`
    yield [`${name} > called`, `const _: ReturnType<${callee.was}> = ${call}(...some<${args.was}>())`]
    yield [`${name} > ReturnType`, reads(map(callee, text => `ReturnType<${text}>`))]
    for (const i of signature.parameters.keys()) {
      const parameter = map(args, text => `${text}[${i}]`)
      yield [`${name} > Parameters[${i}]`, `{ ${reads(parameter)} } { ${writes(parameter)} }`]
    }
    for (const { length } of type.getCallSignatures().map(overload => overload.typeParameters ?? [])) {
      if (length > 0) yield [`${name} > type arguments`, `const _ = ${call}<${Array(length).fill('never')}>`]
    }
    yield* this.#ofCallbacks(signature, name, call, args.was)
  }

  /** A callback, as an argument or an option, must get its parameters' types from the call. */
  *#ofCallbacks({ parameters }: Signature, name: string, call: string, args: string): Iterable<Probe> {
    const typeOf = (symbol: Name): Type => this.checker.getTypeOfSymbol(symbol).getNonNullableType()
    const values = parameters.map((_, i) => `some<NonNullable<${args}[${i}]>>()`)
    for (const [i, parameter] of parameters.entries()) {
      for (const place of [parameter, ...this.#membersOf(typeOf(parameter))]) {
        const count = typeOf(place).getCallSignatures().at(-1)?.parameters.length ?? 0
        if (count === 0 || place.declarations?.some(ts.isMethodDeclaration)) continue
        const key = JSON.stringify(place.name)
        const type = `NonNullable<NonNullable<${args}[${i}]>${place === parameter ? '' : `[${key}]`}>`
        const names = Array.from({ length: count }, (_, k) => `p${k}`)
        const inline = `(${names}) => some<${type}>()(${names})`
        for (const [form, callback] of Object.entries({ inline, wrapped: `wrap(${inline})` })) {
          const value = place === parameter ? callback : `{ ...${values[i]}, ${key}: ${callback} }`
          yield [`${name} > ${form} ${place.name}`, `${call}(${values.with(i, value).join(', ')})`]
        }
      }
    }
  }

  /** Leaves out the members that the language, Node or another package declares. */
  #membersOf(type: Type): Name[] {
    const isForeign = ({ declarations }: Name) => declarations?.[0]?.getSourceFile().fileName.includes('/node_modules/')
    return type.getProperties().filter(member => !/^(#|__@|prototype$)/.test(member.name) && !isForeign(member))
  }
}
