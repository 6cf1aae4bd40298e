/** Stand-ins for other companies' services. A call may be repeated, with the same `key`. */
export const services = {
  async mail(to: string, text: string, key: string): Promise<void> {
    console.log(`mail to ${to}: ${text} (${key})`);
  },

  /** Returns false if the card is declined, and throws if the provider is unavailable. */
  async charge(user: string, key: string): Promise<boolean> {
    console.log(`charge ${user} (${key})`);
    return true;
  },

  /** In production, a fetch() of the customer's endpoint. */
  async post(user: string, request: RequestInit): Promise<Response> {
    console.log(`webhook to ${user}: ${request.body}`);
    return new Response();
  },
};
